import Base
import LogStorage
import RecordFormat
import SystemIO

/// A log that is filled once, and recovered as often as needed.
final class PreparedLog {
    let options: StorageOptions
    let directory: WorkDirectory
    let logDirectory: LogDirectory
    let lane: LogLane
    let path: String
    private(set) var recordCount: UInt64 = 0
    private(set) var byteCount: UInt64 = 0
    private(set) var endOffset = Offset.zero
    private let partition = TopicPartition(topic: "bench", partition: 0)

    init(_ options: StorageOptions) throws {
        self.options = options
        directory = try WorkDirectory(in: options.suite.directory)
        logDirectory = LogDirectory(
            path: try directory.makeDirectory("prepared"), fileSystem: directory.fileSystem)
        lane = LogLane(
            queue: try AppendQueues.make(options.backEnd, log: .silent), timeSource: SystemClock())
        path = "\(logDirectory.path)/\(partition)"
    }

    /// Appends batches until there are `byteCount` bytes.
    func fill(byteCount limit: Int) throws {
        let log = try open()
        let traffic = try ProducerTraffic(
            options, count: 16, now: Timestamp(lane.timeSource.wallClockMilliseconds()))
        let line = AppendLine(log, batches: traffic.batches, appenderCount: 1, isDurable: false)
        var batches = 0
        while line.byteCount < UInt64(limit) {
            var left: UInt64 = 1
            try line.appendAll(&left)
            lane.turn(.requestsHandled)
            batches += 1
            if let reason = line.lostReason { throw BenchmarkError.lostAppends(reason) }
        }
        byteCount = line.byteCount
        recordCount = UInt64(batches * traffic.recordsPerBatch)
        endOffset = log.logEndOffset
        _ = try log.close()
    }

    /// Opens the log as after a crash that left no recovery point.
    func open() throws -> PartitionLog {
        try PartitionLog.open(
            LogOpening(
                partition: partition, path: path, configuration: options.logConfiguration,
                recoveryPoint: nil, wasShutDownCleanly: false),
            in: logDirectory, lane: lane)
    }

    /// Paths of the log files, in the order of their offsets.
    func segmentPaths() throws -> [String] {
        let names = try directory.fileSystem.contents(ofDirectory: path).map(\.name)
        return names.filter { $0.hasSuffix(".log") }.sorted().map { "\(path)/\($0)" }
    }
}
