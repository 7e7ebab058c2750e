internal import Base
internal import RecordFormat
internal import SystemIO

/// The jobs of one log that `FileWorker` has not ended yet.
struct FileWorkState {
    /// The worker of the log's `LogManager`. A log without one does its file work at once.
    var worker: FileWorker?
    private var jobCount = 0
    /// How many of the jobs have to end before the next change of the log.
    private var holdCount = 0
    /// The checkpoint rounds and the steps of `afterFileWork` that will use the log in a later turn.
    private var stepCount = 0

    var hasJobs: Bool { jobCount > 0 }
    var holdsChanges: Bool { holdCount > 0 }
    var isIdle: Bool { jobCount == 0 && stepCount == 0 }

    mutating func beginStep() { stepCount += 1 }
    mutating func endStep() { stepCount -= 1 }

    fileprivate mutating func countJobs(_ change: Int, holdsChanges: Bool) {
        jobCount += change
        if holdsChanges { holdCount += change }
    }
}

// Retention, checkpoints, compaction and truncation change a log's state on the lane, and leave the renames,
// removals and syncs to a job. Appends, rolls and reads go on meanwhile. Any other access to the files that a
// job changes must start a job too, or call `finishFileWork` first.
extension PartitionLog {
    /// Whether the log's file work may still be running when the call that started it returns.
    public var worksInBackground: Bool { fileWork.worker?.submit != nil }

    var hasFileWork: Bool { fileWork.hasJobs }

    /// Starts a job on the log's files; see `FileWorker.start`.
    ///
    /// - Parameters:
    ///   - holdsChanges: the next append or other change of the log has to wait for the job.
    ///   - work: receives a copy of the log's place, which belongs to the job's thread.
    func startFileWork(
        _ purpose: String, holdsChanges: Bool = false, _ work: @escaping @Sendable (LogPlace) throws -> Void,
        then: @escaping (LogError?) -> Void
    ) throws(LogError) {
        let (directory, path) = (directory, place.path)
        let job = { @Sendable in try work(LogPlace(directory: directory, path: path)) }
        fileWork.countJobs(1, holdsChanges: holdsChanges)
        let worker = fileWork.worker ?? FileWorker()
        try worker.start("\(purpose) of \(partition)", in: directory, for: self, job) { [self] error in
            fileWork.countJobs(-1, holdsChanges: holdsChanges)
            then(error)
        }
    }

    /// Blocks until the log's jobs have ended.
    public func finishFileWork() {
        if hasFileWork { fileWork.worker?.finishJobs(of: self) }
    }

    /// Runs `step` on the lane when the log has no file work left, in a turn that no other log of the
    /// directory uses for such a step. The log may be closed by then.
    public func afterFileWork(_ step: @escaping () -> Void) {
        guard let worker = fileWork.worker else { return step() }
        fileWork.beginStep()
        worker.later(in: directory) { [self] in
            fileWork.endStep()
            if hasFileWork { afterFileWork(step) } else { step() }
        }
    }
}
