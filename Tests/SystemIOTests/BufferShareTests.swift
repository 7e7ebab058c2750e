import Base
import Testing

@testable import SystemIO

extension BufferShare {
    convenience init(limitByteCount: Int) {
        self.init(of: BufferPool(limitByteCount: limitByteCount), limitByteCount: limitByteCount)
    }
}

@Suite struct BufferShareTests {
    @Test("Waiters are served in their order, also with more than the limit")
    func order() {
        let share = BufferShare(limitByteCount: 4096)
        let held = Locked([share.acquire(byteCount: 4096)])
        for size in [1 << 20, 512, 1024] {
            share.wait(forByteCount: size) { buffer in held.withLock { $0.append(buffer) } }
        }
        for sizes in [[4096], [1 << 20], [512, 1024]] {
            let buffers = held.withLock { exchange(&$0, with: []) }
            #expect(buffers.map { $0?.byteCount } == sizes)
        }
        #expect(share.usedByteCount == 0)
    }

    @Test("Very many waiters that are gone neither recurse nor keep memory")
    func goneWaiters() {
        let share = BufferShare(limitByteCount: 512)
        withExtendedLifetime(share.acquire(byteCount: 512)) {
            for _ in 0..<100_000 { share.wait(forByteCount: 512) { _ in } }
            #expect(share.waitingCount == 100_000)
        }
        #expect(share.waitingCount == 0 && share.usedByteCount == 0)
    }

    @Test("Threads that wait and release together lose no turn")
    func threads() throws {
        let share = BufferShare(limitByteCount: 512)
        let served = Locked(0)
        let threads = try (0..<4).map { _ in
            try JoinableThread(name: "waiter") {
                for _ in 0..<2000 {
                    withExtendedLifetime(share.acquire(byteCount: 512)) {
                        _ = share.wait(forByteCount: 512) { _ in served.withLock { $0 += 1 } }
                    }
                }
            }
        }
        for thread in threads { thread.join() }
        #expect(served.withLock { $0 } == 8000 && share.usedByteCount == 0)
    }
}
