internal import Base
internal import RecordFormat
internal import SystemIO

/// What a log knows of the work that is done for it outside its writer.
struct FileWorkState {
    /// Set while the log moves to another log directory at its end. It takes no changes meanwhile.
    var isHandingOver = false
    /// Set while the log prepares for another lane.
    var isLeavingLane = false
    /// The manager that lists the log.
    weak var manager: LogManager?
    /// The worker of the log's lane. A log without one does its file work at once.
    var worker: FileWorker?
    /// Set until the files of a new log are durable.
    var creation: PendingLogCreation?
    /// Why a new log has got no files, and was closed.
    var creationFailure: LogError?
    fileprivate var jobCount = 0
    /// The checkpoint rounds, repairs and continuations that will use the log in a later turn.
    fileprivate var useCount = 0
}

/// The jobs that one log gives to the `FileWorker`.
///
/// Retention, checkpoints and compaction change a log's state on the lane, and leave the renames, removals
/// and syncs to a job. Appends, rolls and reads go on meanwhile. Any other access to the files that a job
/// changes must be a job too.
public struct LogFileWork {
    let log: PartitionLog

    /// Whether a job may still be running when the call that started it returns.
    public var isInBackground: Bool { log.fileWorkState.worker?.submit != nil }

    var hasJobs: Bool { log.fileWorkState.jobCount > 0 }

    /// Whether nothing keeps the log on its lane but its writer.
    var isIdle: Bool { !hasJobs && log.fileWorkState.useCount == 0 }

    /// Keeps the log on its lane until `endUse`.
    func beginUse() { log.fileWorkState.useCount += 1 }

    func endUse() { log.fileWorkState.useCount -= 1 }

    /// Starts a job on the log's files; see `FileWorker.start`.
    /// - Parameter work: receives a copy of the log's place, which belongs to the job's thread.
    func start(
        _ purpose: String, _ work: @escaping @Sendable (LogPlace) throws -> Void,
        then: @escaping (LogError?) -> Void
    ) throws(LogError) {
        let (directory, path) = (log.directory, log.path)
        let job = { @Sendable in try work(LogPlace(directory: directory, path: path)) }
        log.fileWorkState.jobCount += 1
        let worker = log.fileWorkState.worker ?? FileWorker()
        try worker.start("\(purpose) of \(log.partition)", in: directory, for: log, job) { error in
            log.fileWorkState.jobCount -= 1
            then(error)
        }
    }

    /// Blocks until the log's jobs have ended.
    func finish() { if hasJobs { log.fileWorkState.worker?.finishJobs(of: log) } }

    /// Runs `step` on the lane when the log has no job left, in a turn that no other log of the directory
    /// uses for such a step. The log may be closed by then.
    public func after(_ step: @escaping () -> Void) {
        guard let worker = log.fileWorkState.worker else { return step() }
        beginUse()
        worker.later(in: log.directory) {
            endUse()
            if hasJobs { after(step) } else { step() }
        }
    }

    /// How work in the background reads the log on the lane.
    /// - Parameter loadCount: the loads that have not been enough. Memory may be too short to keep them.
    func access(afterLoads loadCount: Int = 0) -> DiskAccess {
        guard isInBackground, loadCount < Self.loadLimit else { return .blocking }
        return .memoryOnly(
            now: log.lane.timeSource.monotonicNanoseconds(), trustNanoseconds: log.lane.trustNanoseconds)
    }

    private static let loadLimit = 24

    /// Loads what such a read has missed, as a job.
    func load(_ read: DiskRead, then: @escaping () -> Void) {
        let (timeSource, outcome) = (log.lane.timeSource, Locked(DiskRead.Outcome()))
        read.begin(access())
        let work = { @Sendable (_: LogPlace) in
            let result = read.run(timeSource) { _ in true }
            outcome.withLock { $0 = result }
        }
        // The job fails only in a log directory that is offline, which the next read finds out.
        try? start("load", work) { _ in
            read.finish(outcome.withLock { $0 }, access())
            then()
        }
    }
}

extension PartitionLog {
    public var fileWork: LogFileWork { LogFileWork(log: self) }
}
