import Base
import Testing

@testable import SystemIO

@Suite struct PoolThreadsTests {
    @Test("ending waits for all threads, and later threads get new keys")
    func keys() throws {
        let keys = Locked<Set<Int>>([])
        var threads = PoolThreads(name: "test")
        for round in 1...2 {
            for _ in 0..<3 { try threads.start { key in keys.withLock { _ = $0.insert(key) } } }
            #expect(threads.count == 3)
            threads.takeAll().end(waits: true)
            #expect(threads.isEmpty)
            #expect(keys.withLock { $0.count } == 3 * round)
        }
    }
}
