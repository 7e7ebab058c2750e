import KafkaProtocol
import RecordFormat
import Testing

@testable import Coordinators

/// A coordinator that was paused may have been replaced without knowing. Its log then commits nothing.
@Suite("Answers of a coordinator that may have been replaced")
struct ReplacedCoordinatorTests {
    /// A replicated coordinator whose producer has committed one transaction.
    private func committed() throws -> (TransactionNode, CoordinatorProducer) {
        let node = try TransactionNode()
        node.log.isReplicated = true
        let producer = try node.producer()
        node.add([0], producer)
        node.end(true, producer)
        node.mark()
        node.commitsAtOnce = false
        return (node, producer)
    }

    /// Requests of producers that have gone on with another coordinator.
    private func ask(_ node: TransactionNode, _ producer: CoordinatorProducer) -> [TransactionNode.Answer] {
        let later = CoordinatorProducer(id: producer.id, epoch: ProducerEpoch(5))
        return [
            node.verify([0], producer, "unknown"), node.add([0], later), node.begin(as: later),
            node.end(true, producer),
        ]
    }

    @Test("a producer is neither refused for good nor told of a commit from outdated state")
    func replaced() throws {
        let (node, producer) = try committed()
        let answers = ask(node, producer)
        node.runtime.end(.notCoordinator)
        #expect(answers.map(\.code) == Array(repeating: .notCoordinator, count: 4))
    }

    @Test("a coordinator that still leads gives these answers, and its state stays as it was")
    func leads() throws {
        let (node, producer) = try committed()
        let before = node.transaction()
        let answers = ask(node, producer)
        node.commit()
        // The others came after the first proof of leadership was appended, and share the next.
        #expect(answers.map(\.code) == [.invalidProducerIDMapping, nil, nil, nil])
        node.advance(milliseconds: 0)
        node.commit()
        #expect(
            answers.map(\.code) == [
                .invalidProducerIDMapping, .producerFenced, .producerFenced, ErrorCode.none,
            ])
        try node.crash()
        #expect(node.machine.count == 1 && node.transaction() == before)
    }

    @Test("nothing is written to confirm a partition, or where no other broker could lead")
    func withoutProof() throws {
        let (node, producer) = try committed()
        node.add([0], producer)
        node.commit()
        let endOffset = node.log.endOffset
        #expect(node.verify([0], producer).code == ErrorCode.none)
        node.log.isReplicated = false
        #expect(node.verify([0], producer, "unknown").code == .invalidProducerIDMapping)
        #expect(node.log.endOffset == endOffset)
    }

    @Test("a static member is fenced only by a coordinator that still leads", arguments: [true, false])
    func staticMember(isReplaced: Bool) throws {
        let node = try GroupNode()
        _ = try node.stableGroup(1, instances: ["a"])
        node.log.isReplicated = true
        node.commitsAtOnce = false
        let reply = node.ask(.heartbeat("successor", 1, instance: "a"))
        if isReplaced { node.runtime.end(.notCoordinator) } else { node.commit() }
        #expect(reply.heartbeat == (isReplaced ? .notCoordinator : .fencedInstanceID))
        try node.crash()
        #expect(Array(node.machine.groups.keys) == ["group"])
    }
}
