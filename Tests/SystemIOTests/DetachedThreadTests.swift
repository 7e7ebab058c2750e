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

    @Test("a thread can be detached before, during and after its exit", arguments: [0, 20, 2000])
    func anyTime(microseconds: UInt32) throws {
        let endCount = Locked(0)
        for _ in 0..<200 {
            let thread = try JoinableThread(name: "detached") { endCount.withLock { $0 += 1 } }
            if microseconds > 0 { usleep(microseconds) }
            thread.detach()
        }
        while endCount.withLock({ $0 }) < 200 { usleep(1000) }
    }

    @Test("a thread can be detached by the release of its own body")
    func byItself() throws {
        let (endCount, mayEnd) = (Locked(0), Locked(false))
        do {
            let owner = Owner(endCount)
            owner.thread = try JoinableThread(name: "detached") {
                withExtendedLifetime(owner) { while !mayEnd.withLock({ $0 }) { usleep(1000) } }
            }
        }
        #expect(endCount.withLock { $0 } == 0)
        mayEnd.withLock { $0 = true }
        while endCount.withLock({ $0 }) == 0 { usleep(1000) }
    }
}
