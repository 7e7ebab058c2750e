import Base
import SystemIO
import Testing

@Suite struct WorkerPoolsTests {
    private enum Purpose: CaseIterable { case slow, fast }

    @Test("a purpose with a full queue delays no other, and finishing runs the queued jobs")
    func backlog() {
        let pools = WorkerPools<Purpose>(name: "test", queueLimit: 1) { _ in 1 }
        let (started, release, timeout) = (Pause(), Pause(), 30_000_000_000 as UInt64)
        let ended = Locked<[Purpose]>([])
        let slow: @Sendable () -> Void = {
            started.end()
            release.wait(nanoseconds: timeout)
            ended.withLock { $0.append(.slow) }
        }
        let fast: @Sendable () -> Void = {
            ended.withLock { $0.append(.fast) }
            release.end()
        }
        var taken = [pools.submit(.slow, slow)]
        started.wait(nanoseconds: timeout)
        taken += [pools.submit(.slow, slow), pools.submit(.slow, slow), pools.submit(.fast, fast)]
        pools.finish()
        taken.append(pools.submit(.fast, fast))
        #expect(taken == [true, true, false, true, false])
        #expect(ended.withLock { $0 } == [.fast, .slow, .slow])
    }
}
