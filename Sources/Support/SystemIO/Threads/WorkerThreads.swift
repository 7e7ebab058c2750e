internal import Base
internal import CShims
internal import Glibc
internal import Synchronization

/// A small thread pool for long jobs that must not block a lane: recovery, cleaning and deletion.
///
/// A thread that has reached its lifetime ends as soon as it is idle, unless it is the last one. Otherwise a
/// node's memory would rise for hours: malloc caches up to 240 KiB of freed blocks for each thread, which pin
/// their pages until the thread ends.
///
/// Call `finish` before releasing the last reference.
public final class WorkerThreads: @unchecked Sendable {
    // @unchecked: everything that changes is touched only with the monitor's lock held.
    private let monitor = Monitor()
    private var jobs = Backlog<@Sendable () -> Void>()
    private var threads: PoolThreads
    private var idleCount = 0
    /// Jobs that are being run.
    private var busyCount = 0
    private var isFinishing = false
    private var limit: Int
    private let queueLimit: Int
    private let givesWay: Bool
    private let lifetimeNanoseconds: UInt64

    /// - Parameters:
    ///   - limit: the maximum number of threads; they are started on demand.
    ///   - queueLimit: the maximum number of queued jobs, which gives submitters back pressure.
    ///   - name: what ps shows, at most 15 bytes.
    ///   - givesWay: whether the threads run with low CPU and disk priority.
    ///   - lifetimeNanoseconds: long enough that starting threads takes no noticeable time.
    public init(
        limit: Int, queueLimit: Int = 1024, name: String, givesWay: Bool = false,
        lifetimeNanoseconds: UInt64 = 60_000_000_000
    ) {
        self.lifetimeNanoseconds = lifetimeNanoseconds
        self.givesWay = givesWay
        self.limit = max(limit, 1)
        self.queueLimit = queueLimit
        threads = PoolThreads(name: name)
    }

    deinit { invariant(threads.isEmpty, "worker threads \(threads.name) were let go of without finish()") }

    /// Queues a job; jobs are begun in their order.
    /// - Returns: false, and the job is not taken, when as many wait as may, or after `finish`.
    /// - Throws: when there is no thread and none can be started.
    public func submit(_ job: @escaping @Sendable () -> Void) throws(IOError) -> Bool {
        let answer: Result<Bool, IOError> = monitor.locked {
            if isFinishing || jobs.count >= queueLimit { return .success(false) }
            if idleCount <= jobs.count && threads.count < limit {
                do throws(IOError) {
                    try threads.start { [self] in work($0) }
                } catch {
                    return .failure(error)
                }
            }
            jobs.append(job)
            monitor.wakeOne()
            return .success(true)
        }
        return try answer.get()
    }

    private func work(_ key: Int) {
        // Where the kernel does not let it, the thread works all the same.
        if givesWay { _ = dmq_lower_priority() }
        let end = SystemClock().monotonicNanoseconds() + lifetimeNanoseconds
        var hasRun = false
        while runNextJob(key, until: end, afterAnother: hasRun) { hasRun = true }
    }

    /// The job is released on return. An idle thread must not keep its files open.
    @inline(never) private func runNextJob(_ key: Int, until end: UInt64, afterAnother: Bool) -> Bool {
        nextJob(key, until: end, afterAnother: afterAnother)?() != nil
    }

    private func nextJob(_ key: Int, until end: UInt64, afterAnother: Bool) -> (@Sendable () -> Void)? {
        monitor.locked {
            if afterAnother { busyCount -= 1 }
            while (jobs.isEmpty || busyCount >= limit) && !isFinishing {
                // The last thread stays, so that a pool that has worked once never fails to take a job.
                let mayEnd = threads.count > 1
                if mayEnd, SystemClock().monotonicNanoseconds() >= end {
                    threads.detach(key)
                    return nil
                }
                idleCount += 1
                if mayEnd { _ = monitor.wait(untilMonotonic: end) } else { monitor.wait() }
                idleCount -= 1
            }
            guard let job = jobs.removeFirst() else { return nil }
            busyCount += 1
            return job
        }
    }

    /// How many jobs may be run at once. When it falls, those that are under way go on.
    public var threadLimit: Int { monitor.locked { limit } }

    var threadCount: Int { monitor.locked { threads.count } }

    /// Sets how many jobs may be run at once from now on.
    public func setThreadLimit(_ limit: Int) {
        monitor.locked {
            self.limit = max(limit, 1)
            monitor.wakeAll()
        }
    }

    /// Waits until all jobs are done, those that wait included, and ends the threads. Not to be called from a
    /// job.
    public func finish() { takeThreads().end(waits: true) }

    /// As `finish`, but without waiting: the threads end when the jobs are done.
    func detach() { takeThreads().end(waits: false) }

    private func takeThreads() -> PoolThreads {
        monitor.locked {
            isFinishing = true
            monitor.wakeAll()
            return threads.takeAll()
        }
    }

    /// Runs `body` for 0, 1, ... `count - 1` on up to `threads` threads, the caller's among them, and comes
    /// back when all are done. Each thread takes the next number when it is done with its last.
    public static func forEach(
        _ count: Int, threads: Int, name: String, _ body: @Sendable (Int) -> Void
    ) {
        let turns = Turns()
        withoutActuallyEscaping(body) { escaping in
            var started: [JoinableThread] = []
            for _ in 0..<max(min(threads, count) - 1, 0) {
                // Where no more threads can be had, those that there are do it all.
                guard let thread = try? PosixThread(name: name, { turns.runRemaining(count, escaping) })
                else {
                    break
                }
                started.append(JoinableThread(thread))
            }
            turns.runRemaining(count, escaping)
            for thread in started { thread.join() }
        }
    }

    /// The numbers that `forEach` hands out.
    private final class Turns: Sendable {
        private let next = Atomic<Int>(0)

        func runRemaining(_ count: Int, _ body: @Sendable (Int) -> Void) {
            while true {
                let number = next.add(1, ordering: .relaxed).oldValue
                if number >= count { return }
                body(number)
            }
        }
    }
}
