internal import Base
internal import CommandSupport
@_spi(Commands) internal import DMQClient
internal import RecordFormat
internal import SystemIO

/// One delivery of a record to a worker.
struct Job: Sendable {
    let record: ShareRecord
    /// Nil if the record cannot be decoded.
    let input: [UInt8]?
}

extension ShareRecord {
    /// Names the record as `dmq queue redrive --only` does.
    func report(_ text: String) {
        Terminal.complain("job \(partition):\(offset.rawValue), attempt \(deliveryCount): \(text)")
    }
}

/// The processes of one job.
final class RunningJob {
    let record: ShareRecord
    let processes: ProcessGroup
    /// How the command has ended.
    var end: ProcessEnd?
    /// Whether the worker has interrupted the command.
    private(set) var isStopped = false
    /// Once the processes have got SIGTERM: when they get SIGKILL.
    private var killTime: UInt64?
    private var isKilled = false
    private let deadline: UInt64
    private let graceMilliseconds: Int64

    init(_ record: ShareRecord, input: [UInt8], _ options: WorkOptions, now: UInt64) throws(IOError) {
        // Keys and headers are left out: producers choose them, and shells evaluate some variables.
        let variables: [(name: String, value: String)] = [
            ("DMQ_JOB_QUEUE", options.queue), ("DMQ_JOB_TOPIC", record.partition.topic),
            ("DMQ_JOB_PARTITION", "\(record.partition.partition)"),
            ("DMQ_JOB_OFFSET", "\(record.offset.rawValue)"),
            ("DMQ_JOB_TIMESTAMP", "\(record.timestamp.rawValue)"),
            ("DMQ_JOB_ATTEMPT", "\(record.deliveryCount)"), ("DMQ_JOB_SIZE", "\(record.value?.count ?? -1)"),
        ]
        self.record = record
        processes = try ProcessGroup(
            options.program.path, words: options.program.words, variables: variables, input: input)
        deadline = now.adding(milliseconds: options.limitMilliseconds)
        graceMilliseconds = options.graceMilliseconds
    }

    /// A stopped or failed shell ends before its children, which must not go on beside the next attempt.
    var isOver: Bool { end != nil && (killTime == nil || isKilled || processes.isEmpty) }

    func stop(because reason: String, now: UInt64) {
        if isStopped || end != nil { return }
        isStopped = true
        terminate(now: now)
        record.report("stopped, because \(reason)")
    }

    private func terminate(now: UInt64) {
        killTime = now.adding(milliseconds: graceMilliseconds)
        processes.send(.terminate)
    }

    /// Stops a job that has lost its lock or run out of time, and what a failed command has left running.
    func supervise(now: UInt64) {
        if let end, end != .exited(status: 0), killTime == nil { terminate(now: now) }
        if let loss = record.loss { stop(because: "its lock is lost: \(loss)", now: now) }
        if now >= deadline { stop(because: "it has reached --time-limit", now: now) }
        if let killTime, now >= killTime, !isKilled {
            isKilled = true
            processes.send(.kill)
        }
    }
}
