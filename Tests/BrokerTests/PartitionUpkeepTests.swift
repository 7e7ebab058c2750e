import RaftController
import RecordFormat
import Testing

@testable import Broker
@testable import BrokerCore

/// What the active controller does for partitions from time to time.
@Suite struct PartitionUpkeepTests {
    /// A topic that broker 2 should lead, and broker 1 leads since broker 2 was away.
    private func misplaced(_ settings: [(key: String, value: String)]) throws -> ActiveController {
        let controller = try ActiveController(settings)
        _ = try controller.run(CreateTopics(topics: [.init(name: "a", assignments: [0: [2, 1]])]))
        _ = try controller.run(FenceBroker(brokerID: 2))
        let epochs = [Int32(1), 2].map { controller.image.brokers[$0]?.epoch ?? -1 }
        _ = try controller.run(BrokerHeartbeat(brokerID: 2, brokerEpoch: epochs[1]))
        let topic = try #require(controller.image.topics["a"])
        let outcomes = try controller.run(
            AlterPartition(
                brokerID: 1, brokerEpoch: epochs[0],
                changes: [
                    .init(
                        topicID: topic.id, partition: 0, leaderEpoch: topic.partitions[0].leaderEpoch,
                        partitionEpoch: topic.partitions[0].partitionEpoch,
                        inSyncReplicas: [1: epochs[0], 2: epochs[1]])
                ]))
        _ = try outcomes[0].result.get()
        #expect(leader(controller) == 1)
        return controller
    }

    private func leader(_ controller: ActiveController) -> Int32? {
        controller.image.topics["a"]?.partitions[0].leader
    }

    @Test("Preferred replicas lead again after the check interval, unless that is switched off")
    func balances() throws {
        for isEnabled in [true, false] {
            let controller = try misplaced([
                (key: "leader.imbalance.check.interval.seconds", value: "60"),
                (key: "auto.leader.rebalance.enable", value: "\(isEnabled)"),
            ])
            let upkeep = PartitionUpkeep(controller.fixture.core, controller.quorumMember)
            upkeep.begin()
            controller.fixture.advance(milliseconds: 59_999)
            #expect(leader(controller) == 1)
            controller.fixture.advance(milliseconds: 1)
            #expect(leader(controller) == (isEnabled ? 2 : 1))
        }
    }

    @Test("Internal topics get missing replicas at each check, until another node is the controller")
    func grows() throws {
        let controller = try ActiveController()
        func create(_ name: String) throws {
            _ = try controller.run(CreateTopics(topics: [.init(name: name, assignments: [0: [1]])]))
        }
        func factor(_ name: String) -> Int? { controller.image.topics[name]?.partitions[0].replicas.count }
        let upkeep = PartitionUpkeep(controller.fixture.core, controller.quorumMember)
        upkeep.begin()
        try create("__consumer_offsets")
        try create("other")
        controller.fixture.advance(milliseconds: 300_000)
        #expect(factor("__consumer_offsets") == 2)
        #expect(factor("other") == 1)
        upkeep.end()
        try create("__transaction_state")
        controller.fixture.advance(milliseconds: 300_000)
        #expect(factor("__transaction_state") == 1)
    }
}
