/// Work that waits for a disk.
public protocol DiskJob: AnyObject, Sendable {
    /// Does the work, and keeps its outcome for `DiskJobSource.finish`.
    func perform()
}

/// What a thread that asks for a job is to do.
public enum NextDiskJob {
    case job(any DiskJob)
    /// Nothing is due. A time has the effect of `DiskJobRunner.schedule`, but wakes no other thread.
    case idle(until: UInt64?)
}

/// Decides which jobs run, and when. A job is made only when a thread is ready for it, so one group commit
/// covers all writes that are queued by then. Implementations must be thread-safe.
public protocol DiskJobSource: AnyObject, Sendable {
    /// The next job that is due. Calls `DiskJobRunner.schedule` if there are further ones.
    func takeJob() -> NextDiskJob

    /// The job was performed. The caller must call `takeJob` next.
    func finish(_ job: any DiskJob)
}

/// Runs the jobs of one source side by side: on threads in a process, as events in a simulation.
public protocol DiskJobRunner: AnyObject, Sendable {
    /// Nanoseconds of the runner's monotonic clock.
    var now: UInt64 { get }

    /// Asks for a call of `takeJob` no later than `time`. An earlier call fulfils the request.
    func schedule(_ source: any DiskJobSource, at time: UInt64)

    /// Blocks the calling thread for a moment, while jobs go on.
    /// - Returns: false if nothing can happen meanwhile.
    func waitBriefly() -> Bool

    /// Gives the threads up. A later `schedule` starts new ones.
    /// - Parameter waits: whether to wait for running jobs, which a failed disk may never end.
    func stop(waits: Bool)
}
