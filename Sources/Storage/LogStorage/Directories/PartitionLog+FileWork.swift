internal import Base
internal import RecordFormat
internal import SystemIO

/// The jobs of one log that `FileWorker` has not ended yet.
struct FileWorkState {
    /// The worker of the log's `LogManager`. A log without one does its file work at once.
    var worker: FileWorker?
    fileprivate(set) var jobCount = 0
    /// How many of the jobs have to end before the next change of the log.
    fileprivate(set) var holdCount = 0
}

// Retention, checkpoints, compaction and truncation change a log's state on the lane, and leave the renames,
// removals and syncs to a job. Appends, rolls and reads go on meanwhile. Any other access to the files that a
// job changes must start a job too, or call `finishFileWork` first.
extension PartitionLog {
    /// Whether the log's file work may still be running when the call that started it returns.
    public var worksInBackground: Bool { fileWork.worker?.submit != nil }

    var hasFileWork: Bool { fileWork.jobCount > 0 }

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
        fileWork.jobCount += 1
        if holdsChanges { fileWork.holdCount += 1 }
        let worker = fileWork.worker ?? FileWorker()
        try worker.start("\(purpose) of \(partition)", in: directory, for: self, job) { [self] error in
            fileWork.jobCount -= 1
            if holdsChanges { fileWork.holdCount -= 1 }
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
        pendingStepCount += 1
        worker.later(in: directory) { [self] in
            pendingStepCount -= 1
            if hasFileWork { afterFileWork(step) } else { step() }
        }
    }

    /// Starts replacing the leader epoch file with the present epochs.
    func startWritingLeaderEpochs(then: @escaping (LogError?) -> Void = { _ in }) throws(LogError) {
        let epochs = leaderEpochs
        try startFileWork("leader epochs", { try $0.write(epochs) }) { [self] error in
            if error == nil { leaderEpochs.noteWritten(epochs) }
            then(error)
        }
    }
}

extension LogPlace {
    /// Replaces the log's leader epoch file, durably.
    func write(_ epochs: LeaderEpochCache) throws(StateFileError) {
        var epochs = epochs
        try epochs.write(to: LogLayout.path(path, LogLayout.leaderEpochCheckpoint), fileSystem)
    }
}
