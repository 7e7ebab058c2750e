import Base
import KafkaProtocol
import RecordFormat
import Testing

@testable import DMQClient

@Suite("Members of consumer groups")
struct GroupMemberTests {
    private var configuration: GroupConsumerConfiguration {
        var configuration = GroupConsumerConfiguration(groupID: "g", topics: ["t"])
        configuration.heartbeatMilliseconds = 5
        return configuration
    }

    private let partition = TopicPartition(topic: "t", partition: 0)

    /// Waits for the group to rebalance; each look is a turn of other tasks.
    private func awaitRebalance(_ member: GroupMember) async {
        while !member.mustJoin() { await Task.yield() }
    }

    @Test("a member gets its partitions, and continues after its offsets when the group rebalances")
    func rebalance() async throws {
        let broker = try FakeBroker(topics: ["t": 1])
        try await withClient(of: broker) { client in
            let member = GroupMember(client, configuration)
            #expect(member.mustJoin())
            #expect(try await member.join(topics: ["t"]) == [partition: nil])
            #expect(!member.mustJoin())
            broker.state.withLock { $0.group.isRebalancing = true }
            await awaitRebalance(member)
            try await member.commit([partition: Offset(7)])
            #expect(try await member.join(topics: ["t"]) == [partition: Offset(7)])
            #expect(broker.state.withLock { $0.group.generation } == 2)
            await member.leave()
            #expect(broker.state.withLock { $0.group.left.map(\.memberID) } == ["member-1"])
        }
    }

    @Test("an automatic commit that is too large for one batch takes several requests")
    func largeCommit() async throws {
        let broker = try FakeBroker(topics: ["t": 100])
        try broker.append("t", 0, [Record(offset: .zero, timestamp: Timestamp(1), value: [1])])
        var configuration = configuration
        configuration.groupID = String(repeating: "g", count: 12_000)
        (configuration.start, configuration.commitMilliseconds) = (.earliest, 3_600_000)
        try await withClient(of: broker) { [configuration] client in
            try await client.withGroupConsumer(configuration) { consumer in
                for try await _ in consumer.batches { break }
                while try await consumer.positions().count < 100 {}
                broker.state.withLock { $0.counts[.offsetCommit] = 0 }
            }
        }
        #expect(broker.state.withLock { [$0.counts[.offsetCommit], $0.group.offsets.count] } == [3, 100])
    }

    @Test("a member that the coordinator has forgotten joins as a new one, and commits nothing before")
    func forgotten() async throws {
        let broker = try FakeBroker(topics: ["t": 1])
        try await withClient(of: broker) { client in
            let member = GroupMember(client, configuration)
            _ = try await member.join(topics: ["t"])
            broker.state.withLock { $0.group.memberID = "another" }
            try await member.commit([partition: Offset(7)])
            #expect(member.mustJoin())
            #expect(broker.state.withLock { $0.group.offsets.isEmpty })
            broker.state.withLock { $0.group.memberID = "" }
            #expect(try await member.join(topics: ["t"]) == [partition: nil])
            #expect(broker.state.withLock { $0.group.memberID } == "member-2")
        }
    }

    @Test("heartbeats survive a lost connection")
    func connection() async throws {
        let broker = try FakeBroker(topics: ["t": 1]) { api, number in
            api == .heartbeat && number == 1 ? .disconnect : nil
        }
        try await withClient(of: broker) { client in
            let member = GroupMember(client, configuration)
            _ = try await member.join(topics: ["t"])
            while broker.state.withLock({ $0.counts[.heartbeat] ?? 0 }) < 5 { await Task.yield() }
            #expect(!member.mustJoin())
            #expect(broker.state.withLock { $0.group.generation } == 1)
        }
    }

    @Test("a member that does not read leaves the group")
    func stuck() async throws {
        let broker = try FakeBroker(topics: ["t": 1])
        try await withClient(of: broker) { client in
            var configuration = configuration
            configuration.pollMilliseconds = 20
            let isWoken = Locked(false)
            let member = GroupMember(client, configuration) { isWoken.withLock { $0 = true } }
            _ = try await member.join(topics: ["t"])
            while !isWoken.withLock({ $0 }) { await Task.yield() }
            #expect(member.mustJoin())
        }
    }
}
