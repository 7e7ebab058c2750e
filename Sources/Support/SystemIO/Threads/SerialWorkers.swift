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
            if state.isFinishing { return false }
            // Taken out and put back, because changing a value of a generic dictionary in place allocates.
            let waiting = state.queues.removeValue(forKey: key)
            if waiting == nil, (try? threads.submit { self.runJobs(of: key) }) != true { return false }
            var queue = (consume waiting) ?? Backlog()
            let isTaken = queue.count < queueLimit
            if isTaken { queue.append(job) }
            state.queues.updateValue(queue, forKey: key)
            return isTaken
        }
    }

    private func runJobs(of key: Key) {
        while let job = nextJob(of: key) { job() }
    }

    private func nextJob(of key: Key) -> (@Sendable () -> Void)? {
        state.withLock { state in
            guard var queue = state.queues.removeValue(forKey: key), let job = queue.removeFirst() else {
                return nil
            }
            state.queues.updateValue(queue, forKey: key)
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
