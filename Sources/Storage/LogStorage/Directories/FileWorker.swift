internal import Base

/// Runs the file work of a lane's logs on another thread, so that the lane does not wait for syncs, and
/// continues on the lane afterwards. Only the lane (the thread that owns the logs) may use it.
///
/// The jobs of one log directory run one at a time, in the order in which they were started. So the disk sees
/// the same steps in the same order as if the lane had waited for each job. A job captures values only; the
/// state of a log changes on the lane, before the job or in its continuation.
public final class FileWorker {
    /// Runs `work` on a thread that may wait for the directory's disk, and `then` on the lane afterwards.
    public typealias Submit = (
        _ directory: LogDirectory, _ work: @escaping @Sendable () -> Void, _ then: @escaping () -> Void
    ) -> Void

    /// Hands jobs to another thread. While it is nil, each job runs at once on the calling thread.
    public var submit: Submit?
    private var queues: [Queue] = []

    private final class Queue {
        let directory: LogDirectory
        /// Bounded by a few jobs for each log: retention, compaction and checkpoints wait for their last one.
        var jobs = Backlog<Job>()
        /// Whether a job was submitted and its continuation has not come back yet.
        var isBusy = false
        var isSubmitting = false

        init(_ directory: LogDirectory) { self.directory = directory }
    }

    private final class Job {
        /// Nil for a step of `later`.
        let owner: ObjectIdentifier?
        let work: OnceJob
        /// Nil once the job has ended. If that was ahead of its turn, it is still in the queue.
        var then: ((LogError?) -> Void)?

        init(owner: ObjectIdentifier?, work: OnceJob, then: @escaping (LogError?) -> Void) {
            self.owner = owner
            self.work = work
            self.then = then
        }
    }

    /// Creates a worker that runs each job at once, until `submit` is set.
    public init() {}

    /// Starts a job behind the others of its log directory. An error of `work` counts as a failed write.
    ///
    /// - Parameters:
    ///   - purpose: names the job in the log line about a failure.
    ///   - owner: the object with which `finishJobs(of:)` finds the job.
    ///   - then: called on the lane when the job has ended, with its error.
    /// - Throws: the job's error if the job has ended before this call returns. A later error is logged.
    func start(
        _ purpose: String, in directory: LogDirectory, for owner: AnyObject,
        _ work: @escaping @Sendable () throws -> Void, then: @escaping (LogError?) -> Void
    ) throws(LogError) {
        var hasReturned = false
        var failure: LogError?
        let measured = OnceJob(in: directory) { try directory.activity.measure(work) }
        let job = Job(owner: ObjectIdentifier(owner), work: measured) { error in
            failure = error
            if let error, hasReturned {
                directory.logger.log(
                    .error, "file work failed", [LogField("work", purpose), LogField("reason", error)])
            }
            then(error)
        }
        add(job, in: directory)
        hasReturned = true
        if let failure { throw failure }
    }

    /// Runs `step` on the lane when the jobs that were started in `directory` so far have ended. The lane
    /// serves requests between two such steps. Steps that wait when the lane ends are dropped.
    public func later(in directory: LogDirectory, _ step: @escaping () -> Void) {
        add(Job(owner: nil, work: OnceJob {}) { _ in step() }, in: directory)
    }

    /// Ends the jobs of `owner` before it returns: waits for one that is running, and runs the others on the
    /// calling thread. For rare operations that cannot overlap with them.
    func finishJobs(of owner: AnyObject) {
        let owner = ObjectIdentifier(owner)
        finishJobs { $0.owner == owner }
    }

    /// Ends all jobs before it returns, and drops the steps of `later`.
    func finishAllJobs() {
        finishJobs { $0.owner != nil }
        dropJobs()
    }

    /// Forgets the jobs that wait. Their continuations hold logs, which hold this worker.
    func dropJobs() { for queue in queues { queue.jobs = Backlog() } }

    private func finishJobs(where isChosen: (Job) -> Bool) {
        for queue in queues {
            // Continuations may start further jobs.
            while true {
                let chosen = (0..<queue.jobs.count).map { queue.jobs[$0] }.filter {
                    isChosen($0) && $0.then != nil
                }
                if chosen.isEmpty { break }
                for job in chosen { end(job) }
            }
        }
    }

    private func end(_ job: Job) { if let then = job.then.take() { then(job.work.finish()) } }

    private func add(_ job: Job, in directory: LogDirectory) {
        guard submit != nil else { return end(job) }
        let queue = queue(of: directory)
        queue.jobs.append(job)
        submitNext(of: queue)
    }

    private func queue(of directory: LogDirectory) -> Queue {
        if let known = queues.first(where: { $0.directory === directory }) { return known }
        let made = Queue(directory)
        queues.append(made)
        return made
    }

    private func submitNext(of queue: Queue) {
        // Without a free thread `submit` calls the continuation at once. Loop then instead of recursing.
        guard !queue.isSubmitting, let submit else { return }
        queue.isSubmitting = true
        defer { queue.isSubmitting = false }
        while !queue.isBusy, let work = queue.jobs.first?.work {
            if queue.jobs.first?.then == nil {
                _ = queue.jobs.removeFirst()
                continue
            }
            queue.isBusy = true
            submit(queue.directory, { work.perform() }) { [weak self, weak queue] in
                guard let self, let queue else { return }
                // `dropJobs` may have removed the job meanwhile.
                if queue.jobs.first?.work === work, let job = queue.jobs.removeFirst() { end(job) }
                queue.isBusy = false
                submitNext(of: queue)
            }
        }
    }
}
