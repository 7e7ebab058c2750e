import ClusterTools
import DMQClient
import Testing

@Suite("Draining a broker as a library", .timeLimit(.minutes(3)))
struct DrainTests {
    @Test("planning changes nothing, and the only broker is cordoned but keeps its partitions")
    func onlyBroker() async throws {
        try await withBroker { client in
            try await fill(client)
            let admin = Admin(client)
            let brokers = try await admin.describeCluster().brokers
            let id = try #require(brokers.first?.id)
            let drain = try await BrokerDrain(emptying: id, admin)
            #expect(drain.plan.targets.isEmpty && drain.plan.stuck.contains(events))
            #expect(await Cordon.brokers(among: brokers, admin) == [])
            let start = try await drain.begin()
            #expect(start.refusals.isEmpty && !start.isUndone)
            #expect(await Cordon.brokers(among: brokers, admin) == [id])
            #expect(try await drain.wait(atMost: .zero).leavingCount == 0)
            await #expect(throws: CommandFailure.self) { try await BrokerDrain(emptying: id + 1, admin) }
        }
    }

    @Test("of several reassignments only the refused ones are returned")
    func refusals() async throws {
        try await withBroker { client in
            try await fill(client)
            let admin = Admin(client)
            let id = try #require(try await admin.describeCluster().brokers.first?.id)
            let offsets = TopicPartition(topic: "__consumer_offsets", partition: 0)
            let failures = try await admin.beginReassignments([events: [id + 1], offsets: [id]])
            #expect(failures.mapValues(\.code) == [events: .invalidReplicaAssignment])
        }
    }
}
