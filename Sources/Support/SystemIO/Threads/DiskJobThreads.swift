internal import Base

/// Runs disk jobs on threads, which are started when all others are busy. A thread that ends a job takes the
/// next one at once, so steady work needs no wake-ups.
public final class DiskJobThreads: DiskJobRunner, @unchecked Sendable {
    // @unchecked: everything that changes is touched only with the monitor's lock held.

    private let limit: Int
    private let monitor = Monitor()
    private let clock = SystemClock()
    private let pause = Pause()
    private var threads: PoolThreads
    private var busyCount = 0
    private var request: (source: any DiskJobSource, time: UInt64)?
    /// `stop` raises it, which ends the threads that were started before.
    private var generation = 0

    private static let briefNanoseconds: UInt64 = 200_000

    /// - Parameter limit: the most threads.
    public init(name: String, limit: Int) {
        threads = PoolThreads(name: name)
        self.limit = limit
    }

    public var now: UInt64 { clock.monotonicNanoseconds() }

    public func schedule(_ source: any DiskJobSource, at time: UInt64) {
        let isEarlier = monitor.locked {
            guard time < request?.time ?? .max || threads.isEmpty else { return false }
            request = (source, min(time, request?.time ?? .max))
            if busyCount >= threads.count, threads.count < limit {
                // If no thread at all can be started, the next request tries again.
                _ = try? threads.start { [self, generation] _ in work(generation) }
            }
            return true
        }
        // Outside the lock, which the woken thread needs first.
        if isEarlier { monitor.wakeOne() }
    }

    private func work(_ own: Int) {
        while let source = awaitRequest(own) {
            let time = Self.runJobs(of: source)
            monitor.locked {
                guard generation == own else { return }
                busyCount -= 1
                if let time, time < request?.time ?? .max { request = (source, time) }
            }
        }
    }

    /// - Returns: when to ask for a job again.
    private static func runJobs(of source: any DiskJobSource) -> UInt64? {
        while true {
            switch source.takeJob() {
            case .idle(let time): return time
            case .job(let job):
                job.perform()
                source.finish(job)
            }
        }
    }

    private func awaitRequest(_ own: Int) -> (any DiskJobSource)? {
        monitor.locked {
            while generation == own {
                guard let time = request?.time else {
                    monitor.wait()
                    continue
                }
                if time <= now {
                    busyCount += 1
                    return request.take()?.source
                }
                _ = monitor.wait(untilMonotonic: time)
            }
            return nil
        }
    }

    public func waitBriefly() -> Bool {
        pause.wait(nanoseconds: Self.briefNanoseconds)
        return true
    }

    public func stop(waits: Bool) {
        let stopped = monitor.locked {
            generation += 1
            (request, busyCount) = (nil, 0)
            monitor.wakeAll()
            return threads.takeAll()
        }
        stopped.end(waits: waits)
    }
}
