import KafkaProtocol
import LogStorage
import SystemIO
internal import TextFormats

/// The bytes that a replica copies to repair one flipped bit, beside the size of the damaged segment.
final class RepairBenchmark: BrokerBenchmark, Benchmark {
    private static let bytes = Metric("bytes", "KiB") { Double($0.byteCount) / 1024 }
    /// Each of the three partitions gets this many batches, which fill at least two segments.
    private static let batchCount = 130
    private static let batchesPerSegment = 64

    private var load: ClusterLoad?

    let title = "three nodes, copied to repair a flipped bit"
    let baselineName = "segment"
    var metrics: [Metric] { [Self.bytes] }

    var settings: [(name: String, value: String)] {
        options.settingsText + [("batch", ByteCountText.format(Int64(options.batchByteCount)))]
    }

    init(_ options: BrokerOptions, _ directory: WorkDirectory) {
        var options = options
        options.partitionCount = 3
        options.settings.insert("log.segment.bytes=\(Self.batchesPerSegment * options.batchByteCount)", at: 0)
        super.init(options, directory, targets: [Target(Self.bytes, .ratioAtMost(1))])
    }

    func prepare() throws {
        load = try ClusterLoad(
            nodeCount: 3, connectionCount: 3, options, directory, recordsPerBatch: options.recordsPerBatch)
        _ = try load?.produce(3 * Self.batchCount, inFlight: options.inFlight)
    }

    func finish() throws { load = nil }

    func runBaseline() throws -> Sample {
        guard let cluster = load?.cluster else { return Sample() }
        return Sample(byteCount: UInt64(try firstSegment(cluster).byteCount()))
    }

    func run() throws -> Sample {
        guard let cluster = load?.cluster else { return Sample() }
        let node = try ScrubbedNode(port: cluster.port(of: 0))
        let before = try node.ask(.describe)
        try flipBit(in: try firstSegment(cluster))
        let after = try node.scrub()
        guard after.repairedCount > before.repairedCount else {
            throw BenchmarkError.wrongResult("the flipped bit was not repaired")
        }
        return Sample(byteCount: UInt64(after.copiedBytes - before.copiedBytes))
    }

    private func firstSegment(_ cluster: TestedCluster) throws -> any File {
        let name = String(repeating: "0", count: 20) + ".\(LogFileKind.log.rawValue)"
        return try directory.fileSystem.open(
            "\(cluster.dataPath(of: 0))/\(ClusterLoad.topic)-0/\(name)", .readWrite)
    }

    /// The bit is among the records of the first batch.
    private func flipBit(in file: any File) throws {
        let (buffer, position) = (IOBuffer(byteCount: 1), Int64(100))
        _ = try file.read(into: buffer, 0..<1, at: position)
        try file.write([BufferSlice(IOBuffer(copying: [buffer.byte(at: 0) ^ 1]))], at: position)
        try file.sync(.data)
    }
}
