import Base
import SystemIO
import Testing

@Suite("Workers with a queue for each key")
struct SerialWorkersTests {
    @Test("the jobs of each key run in their order, before finish returns")
    func order() {
        let workers = SerialWorkers<Int>(name: "test")
        let seen = Locked<[Int: [Int]]>([:])
        for number in 0..<2_000 {
            let key = number % 100
            #expect(workers.submit(for: key) { seen.withLock { $0[key, default: []].append(number) } })
        }
        workers.finish()
        #expect(seen.withLock { $0 } == Dictionary(grouping: 0..<2_000) { $0 % 100 })
        #expect(!workers.submit(for: 0) {})
    }

    @Test("a key that hangs fills its own queue only")
    func hangingKey() {
        let workers = SerialWorkers<String>(queueLimit: 2, name: "test")
        let (began, release, done) = (Pause(), Pause(), Pause())
        let timeoutNanoseconds: UInt64 = 60_000_000_000
        #expect(
            workers.submit(for: "slow") {
                began.end()
                release.wait(nanoseconds: timeoutNanoseconds)
            })
        began.wait(nanoseconds: timeoutNanoseconds)
        let seen = Locked<[String]>([])
        let taken = (0..<3).map { _ in workers.submit(for: "slow") { seen.withLock { $0.append("slow") } } }
        #expect(taken == [true, true, false])
        #expect(
            workers.submit(for: "fast") {
                seen.withLock { $0.append("fast") }
                done.end()
            })
        done.wait(nanoseconds: timeoutNanoseconds)
        release.end()
        workers.finish()
        #expect(seen.withLock { $0 } == ["fast", "slow", "slow"])
    }
}
