import KafkaProtocol
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore

@Suite("The balancer of a single node")
struct BalancerTests {
    private func ask(_ client: BrokerClient, _ operation: BalanceOperation, brokerID: Int32 = -1) throws
        -> BalanceResponse
    {
        try client.ask(BalanceRequest(operation: operation.rawValue, brokerID: brokerID), version: 0)
    }

    /// Lets the lanes measure and report, until the status is as expected.
    private func status(_ node: TestNode, until isReached: (BalanceResponse) -> Bool) throws
        -> BalanceResponse
    {
        let client = try node.client()
        for _ in 0..<200 {
            let status = try ask(client, .describe)
            if isReached(status) { return status }
            node.advance(milliseconds: 250)
            node.node.lanes.performAndWait { _ in }
        }
        return try ask(client, .describe)
    }

    @Test("its status has the sizes that the lanes report", arguments: [1, 3])
    func sizes(lanes: Int) throws {
        let node = try TestNode(lanes: lanes, [("num.partitions", "4")])
        let client = try node.client()
        try client.metadata(["events"])
        try client.produce("events", TestBatches.batch())
        let found = try status(node) { $0.brokers.first?.bytes ?? 0 > 0 }
        let broker = try #require(found.brokers.first)
        #expect(found.state == "balanced" && found.blockers.isEmpty)
        #expect(
            broker.state == "active" && broker.replicaCount == 4 && broker.plannedLeaderCount == 4
                && broker.bytes > 0)
    }

    @Test("a full broker is active, and its status names the limit")
    func fullBroker() throws {
        let node = try TestNode([("num.partitions", "4"), ("dmq.broker.partitions.max", "4")])
        try node.client().metadata(["events"])
        let found = try status(node) { $0.brokers.first?.replicaCount == 4 }
        let broker = try #require(found.brokers.first)
        #expect(broker.state == "active")
        #expect(
            broker.detail == "takes no more replicas: it has 4 of 4 partitions (dmq.broker.partitions.max)")
    }

    @Test("a drain that has nowhere to go says so, until it is ended")
    func blockedDrain() throws {
        let node = try TestNode()
        let client = try node.client()
        try client.metadata(["events"])
        let blocked = try ask(client, .drain, brokerID: 1)
        #expect(blocked.state == "blocked" && blocked.brokers.map(\.state) == ["draining"])
        #expect(blocked.blockers.first?.cause == "no-broker" && blocked.blockers.first?.reason == "drain")
        #expect(try ask(client, .endDrain, brokerID: 1).brokers.map(\.state) == ["active"])
        #expect(try ask(client, .drain, brokerID: 7).errorCode == .brokerIDNotRegistered)
        #expect(try client.ask(BalanceRequest(operation: 99), version: 0).errorCode == .invalidRequest)
    }

    @Test("reassignments count as placed by hand unless a command has computed them, until they are released")
    func placements() throws {
        let node = try TestNode([("num.partitions", "2")])
        let client = try node.client()
        try client.metadata(["events"])
        for number in [0, 1] as [Int32] {
            var request = AlterPartitionReassignmentsRequest(topics: [
                .init(name: "events", partitions: [.init(partitionIndex: number, replicas: [1])])
            ])
            if number == 1 { request.unknownTaggedFields = [ComputedPlacementField.make()] }
            _ = try client.ask(request, version: 0)
        }
        #expect(try ask(client, .describe).placedByHandCount == 1)
        let released = try ask(client, .release)
        #expect(released.changedCount == 1 && released.placedByHandCount == 0)
    }
}
