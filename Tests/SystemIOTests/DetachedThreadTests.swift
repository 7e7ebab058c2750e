import Base
import Glibc
import SystemIO
import Testing

@Suite("Threads that end by themselves", .timeLimit(.minutes(5)))
struct DetachedThreadTests {
    /// Detaches a thread when it is released, as a pool does whose last reference is in a job.
    private final class Owner: @unchecked Sendable {
        var thread: JoinableThread?
        private let endCount: Locked<Int>

        init(_ endCount: Locked<Int>) { self.endCount = endCount }

        deinit {
            thread?.detach()
            endCount.withLock { $0 += 1 }
        }
    }

    @Test("a thread can be detached before, during and after its exit")
    func anyTime() throws {
        let endCount = Locked(0)
        for round in 0..<400 {
            let thread = try JoinableThread(name: "detached") { endCount.withLock { $0 += 1 } }
            // Every other thread is detached when its body has ended, each a little later than the last.
            if round % 2 == 1 {
                while endCount.withLock({ $0 }) <= round { sched_yield() }
                for _ in 0..<(round / 4) { sched_yield() }
            }
            thread.detach()
        }
        #expect(endCount.withLock { $0 } == 400)
    }

    @Test("a thread can be detached by the release of its own body")
    func byItself() throws {
        let (endCount, mayEnd) = (Locked(0), Locked(false))
        do {
            let owner = Owner(endCount)
            owner.thread = try JoinableThread(name: "detached") {
                withExtendedLifetime(owner) { while !mayEnd.withLock({ $0 }) { sched_yield() } }
            }
        }
        #expect(endCount.withLock { $0 } == 0)
        mayEnd.withLock { $0 = true }
        while endCount.withLock({ $0 }) == 0 { sched_yield() }
    }
}
