import KafkaProtocol
import RecordFormat
import Testing

@testable import Coordinators

@Suite("Offsets of a coordinator that may have been replaced")
struct StableOffsetTests {
    private static let stable = GroupRequest.fetch(.init(groupID: "group", topics: nil), requireStable: true)

    /// A replicated coordinator with one committed offset. Its log commits nothing more by itself.
    private func coordinator() throws -> GroupNode {
        let node = try GroupNode(commitMilliseconds: 5_000)
        node.ask(.commit([("a", 0, 2)]))
        node.log.isReplicated = true
        node.commitsAtOnce = false
        return node
    }

    @Test("stable offsets are given only by a coordinator that still leads", arguments: [true, false])
    func proof(isReplaced: Bool) throws {
        let node = try coordinator()
        let reply = node.ask(Self.stable)
        #expect(reply.value == nil)
        if isReplaced { node.runtime.end(.notCoordinator) } else { node.commit() }
        #expect(reply.fetch?.errorCode == (isReplaced ? .notCoordinator : ErrorCode.none))
        #expect(
            reply.fetch?.topics.first?.partitions.first?.committedOffset == (isReplaced ? nil : Offset(2)))
        try node.crash()
        #expect(node.machine.groupCount == 1)
    }

    @Test("requests that arrive during a proof do not rely on it, and share the next one")
    func shared() throws {
        let node = try coordinator()
        let start = node.log.endOffset
        let first = node.ask(Self.stable)
        let others = (0..<100).map { _ in node.ask(Self.stable) }
        node.commit()
        node.advance(milliseconds: 0)
        #expect(first.value != nil && others.allSatisfy { $0.value == nil })
        node.commit()
        #expect(others.allSatisfy { $0.fetch?.errorCode == ErrorCode.none })
        node.advance(milliseconds: 60_000)
        #expect(node.log.endOffset == start + 2)
    }

    @Test("a coordinator that is cut off sends clients away, and serves them again if it still leads")
    func overdue() throws {
        let node = try coordinator()
        let start = node.log.endOffset
        var replies = [node.ask(Self.stable), node.ask(Self.stable)]
        node.advance(milliseconds: 5_000)
        replies.append(node.ask(Self.stable))
        #expect(replies.allSatisfy { $0.fetch?.errorCode == .coordinatorNotAvailable })
        #expect(node.log.endOffset == start + 1)
        node.commitsAtOnce = true
        node.commit()
        #expect(node.ask(Self.stable).fetch?.errorCode == ErrorCode.none)
    }

    @Test("without a proof, as below the minimum of in-sync replicas, no stable offset is given")
    func refused() throws {
        let node = try coordinator()
        node.log.refusal = .unavailable
        #expect(node.ask(Self.stable).fetch?.errorCode == .coordinatorNotAvailable)
    }

    @Test("nothing is written for offsets that need not be stable, or where no other broker could lead")
    func withoutProof() throws {
        let node = try coordinator()
        let start = node.log.endOffset
        #expect(try node.offset("a", 0) == 2)
        node.log.isReplicated = false
        #expect(node.ask(Self.stable).value != nil && node.log.endOffset == start)
    }

    @Test("that there is nothing to delete is not answered from outdated state")
    func deletions() throws {
        let absent = OffsetDeleteRequest(
            groupID: "group", topics: [.init(name: "b", partitions: [.init(partitionIndex: 0)])])
        for request in [GroupRequest.delete(group: "other"), .deleteOffsets(absent)] {
            let node = try coordinator()
            let reply = node.ask(request)
            #expect(reply.value == nil)
            node.commit()
            #expect(reply.value != nil)
        }
    }
}
