import KafkaProtocol
import Testing

@testable import Coordinators

@Suite struct CommitTimeoutTests {
    private func code(_ reply: Reply) -> ErrorCode? {
        reply.commit?.topics.first?.partitions.first?.errorCode
    }

    @Test("each commit is refused when it has waited too long for the log, and later ones still succeed")
    func timesOut() throws {
        let node = try GroupNode(commitMilliseconds: 5_000)
        node.commitsAtOnce = false
        let first = node.ask(.commit([("a", 0, 1)]))
        node.advance(milliseconds: 1_000)
        let second = node.ask(.commit([("a", 0, 2)]))
        let third = node.ask(.commit([("a", 0, 3)]))
        node.advance(milliseconds: 3_999)
        #expect(first.value == nil)
        node.advance(milliseconds: 1)
        #expect(code(first) == .coordinatorNotAvailable && second.value == nil)

        node.log.commit(2)
        node.runtime.advance()
        #expect(code(second) == ErrorCode.none && third.value == nil)
        node.advance(milliseconds: 1_000)
        #expect(code(third) == .coordinatorNotAvailable && node.runtime.waitingCount == 0)

        // Its record has stayed in the log.
        node.commitsAtOnce = true
        #expect(try node.offset("a", 0) == 3)
    }
}
