import Base
import Testing

@Suite struct BackoffTests {
    @Test("pauses double up to the longest, and begin again after a reset")
    func doubling() {
        var backoff = Backoff(first: 10, longest: 50)
        let pauses = (0..<5).map { _ in backoff.next() }
        #expect(pauses == [10, 20, 40, 50, 50])
        backoff.reset()
        let first = backoff.next()
        #expect(first == 10)
    }

    @Test("no number of failures overflows, and a pause of zero stays zero")
    func limits() {
        #expect(Backoff(first: 3).pause(after: .max) == .max)
        #expect(Backoff(first: 0, longest: 50).pause(after: 9) == 0)
        #expect(Backoff(first: 80, longest: 50).pause(after: 1) == 80)
    }
}
