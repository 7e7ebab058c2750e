import CBaseline
import LogStorage
internal import TextFormats

/// dmq's own client as the load, synced and beside the page cache: what a program with a real client sees of
/// the syncs. The client costs more than the server, and so decides how fast it goes, if the disk keeps up.
final class ClientBenchmark: BrokerBenchmark, Benchmark {
    var title: String {
        "broker, produce \(ByteCountText.format(Int64(options.recordByteCount))) records with a client, "
            + "synced"
    }

    let baselineName = "page cache"

    var settings: [(name: String, value: String)] {
        [
            ("record", ByteCountText.format(Int64(options.recordByteCount))),
            ("partitions", "\(options.partitionCount)"),
            ("batch", ByteCountText.format(Int64(options.batchByteCount))),
            ("run", ByteCountText.format(Int64(options.totalByteCount))),
        ]
    }

    var metrics: [Metric] { [.throughput, .records, .processorTime, .userTime, .systemTime, .memory] }

    func prepare() throws {}

    func run() throws -> Sample { try measure(.synced) }

    func runBaseline() throws -> Sample { try measure(.pageCache) }

    func finish() throws {}

    /// One run, on a server of its own. The client is `dmq-bench produce`, whose start is a part of the time.
    private func measure(_ durability: AckDurability) throws -> Sample {
        var options = options
        options.durability = durability
        let path = try directory.makeDirectory("client")
        defer { try? directory.remove(path) }
        let server = try TestedServer(.dmq, options, in: path)
        let recordCount = max(1, options.totalByteCount / options.recordByteCount)
        let command = [
            String(cString: dmq_own_path()), "produce", "--bootstrap", "127.0.0.1:\(server.port)",
            "--partitions", "\(options.partitionCount)", "--record-bytes", "\(options.recordByteCount)",
            "--batch", "\(options.batchByteCount)", "--records", "\(recordCount)", "--warm-up", "0s",
            "--no-progress",
        ]
        var sample = try Sample.measured(.child(server.child)) { _ in
            let status = dmq_child_wait(try TestedServer.start(command))
            guard status == 0 else { throw BenchmarkError.broker("dmq-bench produce: status \(status)") }
        }
        sample.recordCount = UInt64(recordCount)
        sample.byteCount = UInt64(recordCount * options.recordByteCount)
        sample.residentByteCount = server.residentByteCount
        server.kill()
        return sample
    }
}
