/// A thread pool for each purpose, so that a backlog of one delays no other.
///
/// Call `finish` before releasing the last copy.
public struct WorkerPools<Purpose: CaseIterable & Hashable & Sendable>: Sendable {
    private let pools: [Purpose: WorkerThreads]

    /// - Parameters:
    ///   - name: the threads are called `<name>-<purpose>`.
    ///   - queueLimit: the maximum number of queued jobs of each purpose.
    public init(name: String, queueLimit: Int, threadLimit: (Purpose) -> Int) {
        pools = Purpose.allCases.reduce(into: [:]) { pools, purpose in
            pools[purpose] = WorkerThreads(
                limit: threadLimit(purpose), queueLimit: queueLimit, name: "\(name)-\(purpose)")
        }
    }

    /// Queues a job.
    /// - Returns: false if the queue is full, if no thread can be started, or after `finish`.
    public func submit(_ purpose: Purpose, _ job: @escaping @Sendable () -> Void) -> Bool {
        (try? pools[purpose]?.submit(job)) == true
    }

    /// Waits until all jobs are done, and ends the threads.
    public func finish() { for purpose in Purpose.allCases { pools[purpose]?.finish() } }
}
