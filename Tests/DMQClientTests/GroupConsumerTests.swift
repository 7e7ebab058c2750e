import Base
import DMQClient
import Testing

/// Consumer groups with a real broker; see `BrokerUnderTest`.
@Suite("Group consumers", .serialized)
struct GroupConsumerTests {
    enum Kind: String, CaseIterable {
        case range, roundRobin, sticky, cooperative, consumer

        func configuration(_ group: String, _ topic: String) -> GroupConsumerConfiguration {
            var configuration = GroupConsumerConfiguration(groupID: group, topics: [topic])
            configuration.start = .earliest
            configuration.heartbeatMilliseconds = 50
            switch self {
            case .range: configuration.assignors = [.range]
            case .roundRobin: configuration.assignors = [.roundRobin]
            case .sticky: configuration.assignors = [.sticky]
            case .cooperative: configuration.assignors = [.cooperativeSticky]
            case .consumer: configuration.groupProtocol = .consumer
            }
            return configuration
        }
    }

    /// What a member has seen.
    private struct Seen: Sendable {
        var values: [String] = []
        var rebalances: [Rebalance] = []
        var assigned: Set<TopicPartition> = []

        mutating func recordRebalance(_ rebalance: Rebalance) {
            rebalances.append(rebalance)
            switch rebalance {
            case .assigned(let partitions): assigned.formUnion(partitions)
            case .revoked(let partitions), .lost(let partitions, _): assigned.subtract(partitions)
            }
        }
    }

    private func produce(_ range: Range<Int>, to topic: String, partitions: Int, _ client: Client)
        async throws
    {
        let producer = try Producer(client)
        for number in range {
            try await producer.enqueue(
                topic: topic, partition: Int32(number % partitions), key: nil, value: bytes("\(number)"))
        }
        try await producer.close()
    }

    /// Starts a member that reads until its task is cancelled.
    private func member(
        _ client: Client, _ configuration: GroupConsumerConfiguration, _ seen: Watched<[Seen]>,
        _ number: Int = 0
    ) -> Task<Void, any Error> {
        var configuration = configuration
        configuration.rebalanced = { _, rebalance in seen.update { $0[number].recordRebalance(rebalance) } }
        return Task { [configuration] in
            try await client.withGroupConsumer(configuration) { consumer in
                for try await record in consumer.records {
                    seen.update { $0[number].values.append(text(record.value)) }
                }
            }
        }
    }

    @Test("members come and go, and each record is handled once", arguments: Kind.allCases)
    func sharing(_ kind: Kind) async throws {
        try await BrokerUnderTest.run { client, prefix in
            let (topic, group) = (prefix + "t", prefix + "g")
            try await BrokerUnderTest.createTopic(topic, partitions: 6, client)
            try await produce(0..<300, to: topic, partitions: 6, client)
            let seen = Watched([Seen(), Seen()])
            let one = member(client, kind.configuration(group, topic), seen, 0)
            await seen.wait { $0[0].values.count == 300 }
            let two = member(client, kind.configuration(group, topic), seen, 1)
            await seen.wait { $0.allSatisfy { $0.assigned.count == 3 } }
            try await produce(300..<600, to: topic, partitions: 6, client)
            await seen.wait { $0[0].values.count + $0[1].values.count == 600 }
            #expect(seen.value[1].values.count == 150)
            // The first member leaves, and the second one has all partitions.
            one.cancel()
            try await one.value
            await seen.wait { $0[1].assigned.count == 6 }
            try await produce(600..<900, to: topic, partitions: 6, client)
            await seen.wait { $0[1].values.count == 450 }
            two.cancel()
            try await two.value
            let all = seen.value.flatMap(\.values)
            #expect(Set(all) == Set((0..<900).map { "\($0)" }))
            #expect(all.count == 900)
            let committed = try await Admin(client).groupOffsets(of: group).values.map(\.offset)
            #expect(committed == Array(repeating: Offset(150), count: 6))
            // Only eager assignors take all partitions away.
            let revoked = seen.value[0].rebalances.compactMap { change in
                if case .revoked(let partitions) = change { return partitions.count }
                return nil
            }
            let isCooperative = kind == .cooperative || kind == .consumer
            #expect(revoked.allSatisfy { $0 == (isCooperative ? 3 : 6) || $0 == 3 })
            #expect(revoked.contains(6) != isCooperative)
        }
    }

    @Test(
        "a reader that takes too long leaves the group, and reads its records again",
        arguments: [Kind.range, .consumer])
    func slowReader(_ kind: Kind) async throws {
        try await BrokerUnderTest.run { client, prefix in
            let (topic, group) = (prefix + "t", prefix + "g")
            try await BrokerUnderTest.createTopic(topic, partitions: 1, client)
            try await produce(0..<2, to: topic, partitions: 1, client)
            let seen = Watched([Seen()])
            var configuration = kind.configuration(group, topic)
            // Time enough for the second reading, whatever else the machine does.
            configuration.pollMilliseconds = 2_000
            configuration.rebalanced = { _, rebalance in seen.update { $0[0].recordRebalance(rebalance) } }
            try await client.withGroupConsumer(configuration) { consumer in
                for try await record in consumer.records {
                    seen.update { $0[0].values.append(text(record.value)) }
                    if seen.value[0].values.count == 1 {
                        // The member leaves by itself, long before its session ends.
                        while try await !Admin(client).describeGroup(group).members.isEmpty {}
                        let error = await #expect(throws: ClientError.self) {
                            try await consumer.commit(record)
                        }
                        #expect(error?.recovery == .abortTransaction)
                    }
                    if text(record.value) == "1" { break }
                }
            }
            #expect(seen.value[0].values == ["0", "0", "1"])
            let place: Set = [TopicPartition(topic: topic, partition: 0)]
            #expect(
                seen.value[0].rebalances
                    == [.assigned(place), .lost(place, .readerTooSlow), .assigned(place)])
        }
    }

    @Test("offsets are committed by record and by batch, and only handled records count")
    func commits() async throws {
        try await BrokerUnderTest.run { client, prefix in
            let (topic, group) = (prefix + "t", prefix + "g")
            let place = TopicPartition(topic: topic, partition: 0)
            try await BrokerUnderTest.createTopic(topic, partitions: 1, client)
            try await produce(0..<10, to: topic, partitions: 1, client)
            var configuration = Kind.range.configuration(group, topic)
            func committed() async throws -> Offset? {
                try await Admin(client).groupOffsets(of: group)[place]?.offset
            }
            // The loop ends while record 3 is handled.
            try await client.withGroupConsumer(configuration) { consumer in
                for try await record in consumer.records where record.offset == Offset(3) { break }
            }
            #expect(try await committed() == Offset(3))
            // The automatic commit at the end does not undo the explicit one.
            try await client.withGroupConsumer(configuration) { consumer in
                for try await record in consumer.records {
                    #expect(record.offset == Offset(3))
                    try await consumer.commit(record)
                    break
                }
            }
            #expect(try await committed() == Offset(4))
            configuration.commitMilliseconds = nil
            try await client.withGroupConsumer(configuration) { consumer in
                for try await batch in consumer.batches {
                    #expect(batch.position == Offset(4))
                    try await consumer.commit(batch)
                    break
                }
            }
            #expect(try await committed() == Offset(10))
        }
    }

    @Test("partitions can be paused and moved, and the lag is known")
    func positions() async throws {
        try await BrokerUnderTest.run { client, prefix in
            let (topic, group) = (prefix + "t", prefix + "g")
            let (left, right) = (
                TopicPartition(topic: topic, partition: 0), TopicPartition(topic: topic, partition: 1)
            )
            try await BrokerUnderTest.createTopic(topic, partitions: 2, client)
            let producer = try Producer(client)
            for number in 0..<20 {
                try await producer.enqueue(
                    topic: topic, partition: Int32(number % 2), key: nil, value: bytes("\(number)"),
                    timestamp: Timestamp(1_000_000 + Int64(number)))
            }
            try await producer.close()
            var configuration = Kind.range.configuration(group, topic)
            configuration.rebalanced = { consumer, rebalance in
                if case .assigned = rebalance { try? await consumer.pause([right]) }
            }
            try await client.withGroupConsumer(configuration) { consumer in
                var values: [String] = []
                var isResumed = false
                for try await record in consumer.records {
                    values.append(text(record.value))
                    if values.count == 5 {
                        #expect(try await consumer.lag()[left] == 5)
                        // Records that are ready are dropped.
                        try await consumer.seek(left, to: .timestamp(Timestamp(1_000_016)))
                    }
                    if values.count == 7 {
                        #expect(!isResumed)
                        try await consumer.resume([right])
                        isResumed = true
                    }
                    if values.count == 17 { break }
                }
                #expect(Array(values.prefix(7)) == ["0", "2", "4", "6", "8", "16", "18"])
                #expect(Array(values.dropFirst(7)) == stride(from: 1, to: 20, by: 2).map { "\($0)" })
            }
        }
    }

    @Test("a pattern finds topics that are created later", arguments: [Kind.cooperative, .consumer])
    func pattern(_ kind: Kind) async throws {
        try await BrokerUnderTest.run { client, prefix in
            try await BrokerUnderTest.createTopic(prefix + "a1", partitions: 1, client)
            try await BrokerUnderTest.createTopic(prefix + "b", partitions: 1, client)
            for topic in ["a1", "b"] { try await produce(0..<1, to: prefix + topic, partitions: 1, client) }
            var configuration = kind.configuration(prefix + "g", "")
            configuration.subscription = .pattern(prefix + "a[0-9]")
            var quick = client.configuration
            quick.metadataAgeMilliseconds = 50
            let reader = try Client(quick)
            var topics: [String] = []
            try await reader.withGroupConsumer(configuration) { consumer in
                for try await record in consumer.records {
                    topics.append(record.partition.topic)
                    if topics.count == 2 { break }
                    try await BrokerUnderTest.createTopic(prefix + "a2", partitions: 1, client)
                    try await produce(0..<1, to: prefix + "a2", partitions: 1, client)
                }
            }
            await reader.close()
            #expect(topics == [prefix + "a1", prefix + "a2"])
        }
    }

    @Test(
        "a static member that comes back has its partitions without a rebalance",
        arguments: [Kind.range, .consumer])
    func staticMember(_ kind: Kind) async throws {
        try await BrokerUnderTest.run { client, prefix in
            let (topic, group) = (prefix + "t", prefix + "g")
            try await BrokerUnderTest.createTopic(topic, partitions: 2, client)
            try await produce(0..<2, to: topic, partitions: 2, client)
            var configuration = kind.configuration(group, topic)
            let seen = Watched([Seen(), Seen(), Seen()])
            configuration.instanceID = "one"
            let one = member(client, configuration, seen, 0)
            await seen.wait { $0[0].assigned.count == 2 }
            configuration.instanceID = "two"
            let two = member(client, configuration, seen, 1)
            await seen.wait { $0[0].assigned.count == 1 && $0[1].assigned.count == 1 }
            let before = seen.value
            two.cancel()
            try await two.value
            let successor = member(client, configuration, seen, 2)
            await seen.wait { $0[2].assigned.count == 1 }
            #expect(seen.value[2].assigned == before[1].assigned)
            #expect(seen.value[0].rebalances == before[0].rebalances)
            for task in [one, successor] {
                task.cancel()
                try await task.value
            }
        }
    }
}
