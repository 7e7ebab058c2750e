import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

/// One replica on a node with two log directories, which starts as a broker does. Its records are numbered.
final class ReplicaFixture {
    static let topicID = TopicID(UniqueID(high: 0x1234_5678_9abc_def0, low: 0x0fed_cba9_8765_4321))
    static let partition = TopicPartition(topic: "t", partition: 0)

    let disk = SimulatedDisk()
    let sink = RecordingLogSink()
    var settings = LogConfiguration()
    var reserveByteCount: Int64 = 0
    private(set) var manager: LogManager!
    var generator = SeededGenerator(seed: 1)
    private var epoch: Int64 = 4

    /// Ten records fill a segment.
    init(count: Int, isOnlyCopy: Bool = false, isCompacted: Bool = false) throws {
        settings.segmentByteCount = 10 * Self.batchByteCount
        settings.isOnlyCopy = isOnlyCopy
        if isCompacted { settings.cleanupPolicy = .compact }
        try start()
        _ = try manager.create(Self.partition, topicID: Self.topicID, settings: settings)
        try append(count)
    }

    static let batchByteCount = batch(0, at: 0).byteCount

    private static func batch(_ number: Int64, at time: Int64) -> BufferSlice {
        var builder = RecordBatchBuilder()
        let text = Array("record-\(1000 + number);".utf8)
        let value = text + [UInt8](repeating: 120, count: 300)
        builder.append(timestamp: Timestamp(time), key: text.span.bytes, value: value.span.bytes)
        return BufferSlice(IOBuffer(copying: (try? builder.finish(compressor: Compressor())) ?? []))
    }

    var log: PartitionLog { get throws { try #require(manager[Self.partition]) } }
    var directory: LogDirectory { manager.store.directories[0].directory }

    func append(_ count: Int) throws {
        for _ in 0..<count {
            let batch = Self.batch(try log.logEndOffset.rawValue, at: disk.clock.wallClockMilliseconds())
            _ = try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(0), durably: true)
        }
        try log.syncNow()
        try log.advanceHighWatermark(to: log.logEndOffset)
    }

    func start() throws {
        kill()
        let fileSystem = disk.mount()
        var configuration = LogStoreConfiguration(directoryPaths: ["/one", "/two"])
        configuration.reserveByteCount = reserveByteCount
        let store = try LogStore(
            configuration, fileSystem: fileSystem, timeSource: disk.clock, logger: sink.logger()
        ) {
            UniqueID(high: generator.next(), low: generator.next())
        }
        epoch += 1
        store.noteRegistration(brokerEpoch: epoch)
        let lane = LogLane(queue: SimulatedAppendQueue(fileSystem, seed: 1), timeSource: disk.clock)
        manager = LogManager(store: store, lane: lane)
        let (choice, id) = (
            FoundLogChoice.open(settings, Self.topicID), UniqueID(high: 1, low: generator.next())
        )
        let logs = store.recoverLogs(
            choosing: { _, found in
                found ?? Self.topicID == Self.topicID ? choice : .setAside(reason: "foreign")
            },
            newID: { id }, run: { jobs in for job in jobs { job() } })
        for log in logs { try manager.adopt(log) }
    }

    func stop() {
        manager.close()
        manager.store.markCleanShutdown(brokerEpoch: epoch)
        kill()
    }

    func kill() {
        disk.killProcesses(&generator)
        manager = nil
    }

    // MARK: Files

    func segment(_ baseOffset: Int64) -> String { "/one/t-0/" + LogLayout.fileName(.log, Offset(baseOffset)) }

    /// The content of the files whose paths begin with `prefix`.
    func files(_ prefix: String) -> [String: [UInt8]] {
        disk.allPaths.filter { $0.hasPrefix(prefix) }.reduce(into: [:]) { $0[$1] = disk.writtenBytes($1) }
    }

    func remove(_ prefix: String) throws {
        let fileSystem = disk.mount()
        for path in files(prefix).keys { try fileSystem.remove(path) }
    }

    func put(_ files: [String: [UInt8]], from source: String = "/", to target: String = "/") throws {
        let fileSystem = disk.mount()
        for (name, bytes) in files {
            let path = target + name.dropFirst(source.count)
            try fileSystem.createDirectory(LogLayout.parent(of: path))
            try AtomicFile.replace(path, with: bytes, fileSystem)
        }
    }

    private static func numbers(in bytes: [UInt8]) -> [Int] {
        bytes.indices.filter { bytes[$0] == UInt8(ascii: ";") && $0 >= 4 }
            .compactMap { Int(String(decoding: bytes[$0 - 4..<$0], as: UTF8.self)) }.map { $0 - 1000 }
    }

    var served: [Int] { get throws { try values(of: log).flatMap { Self.numbers(in: $0.value) } } }

    /// The numbers in the segments of stray folders.
    var kept: Set<Int> {
        let segments = files("/").filter { $0.key.contains("-stray/") && $0.key.hasSuffix(".log.aside") }
        return Set(segments.values.flatMap(Self.numbers))
    }
}
