internal import Base

/// Threads for jobs that may block for long, with a queue for each key: a disk, a host name, a token issuer.
/// The jobs of a key run one at a time and in order, so a key that hangs holds one thread and delays no other
/// key.
///
/// `finish` or `abandon` must be called before the last reference is released.
public final class SerialWorkers<Key: Hashable & Sendable>: Sendable {
    private struct State: Sendable {
        /// The jobs that wait, for each key that has a thread or waits for one.
        var queues: [Key: Backlog<@Sendable () -> Void>] = [:]
        var isFinishing = false
    }

    /// How many keys may hang before others wait. Threads are started as they are needed.
    private static var threadLimit: Int { 64 }

    private let threads: WorkerThreads
    private let queueLimit: Int
    private let state = Locked(State())

    /// - Parameters:
    ///   - queueLimit: the maximum of jobs that wait for one key.
    ///   - name: what ps shows, at most 15 bytes.
    public init(queueLimit: Int = 1024, name: String) {
        threads = WorkerThreads(limit: Self.threadLimit, name: name)
        self.queueLimit = queueLimit
    }

    /// Queues a job behind the others of its key.
    /// - Returns: false if the job is not taken: the key's queue is full, no thread can be started, or the
    ///   workers are finishing.
    public func submit(for key: Key, _ job: @escaping @Sendable () -> Void) -> Bool {
        state.withLock { state in
            if state.isFinishing || state.queues[key]?.count ?? 0 >= queueLimit { return false }
            if state.queues[key] == nil, (try? threads.submit { self.runJobs(of: key) }) != true {
                return false
            }
            state.queues[key, default: Backlog()].append(job)
            return true
        }
    }

    private func runJobs(of key: Key) {
        while let job = nextJob(of: key) { job() }
    }

    private func nextJob(of key: Key) -> (@Sendable () -> Void)? {
        state.withLock { state in
            let job = state.queues[key]?.removeFirst()
            if job == nil { state.queues[key] = nil }
            return job
        }
    }

    /// Waits until all jobs are done, including those that wait, and ends the threads. Not from a job.
    public func finish() {
        state.withLock { $0.isFinishing = true }
        threads.finish()
    }

    /// Drops the jobs that wait, and does not wait for those that run: their threads end after them.
    public func abandon() {
        let dropped = state.withLock { state in
            state.isFinishing = true
            defer { state.queues = [:] }
            return state.queues
        }
        if dropped.isEmpty { threads.finish() } else { threads.detach() }
    }
}
