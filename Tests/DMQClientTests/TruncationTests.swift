import Base
import KafkaProtocol
import RecordFormat
import Testing

@testable import DMQClient

/// The log has the batches a, b and c of one record each. An unclean election keeps a, and adds x, y and z.
@Suite("Consumers after an unclean election")
struct TruncationTests {
    private let partition = TopicPartition(topic: "t", partition: 0)

    private func batches(_ values: String...) throws -> [[UInt8]] {
        try values.map { value in
            var builder = RecordBatchBuilder()
            builder.append(Record(offset: .zero, timestamp: Timestamp(1), value: bytes(value)))
            return try builder.finish(compressor: Compressor())
        }
    }

    private func broker(maximumVersions: [APIKey: Int16] = [:]) throws -> FakeBroker {
        let broker = try FakeBroker(topics: ["t": 1], maximumVersions: maximumVersions)
        for batch in try batches("a", "b", "c") { try broker.append("t", 0, batch) }
        return broker
    }

    private func elect(_ broker: FakeBroker) throws {
        try broker.truncate(keeping: 1, adding: batches("x", "y", "z"))
    }

    /// The values of the next records, up to this one.
    private func read(_ records: ConsumerRecords, until last: String) async throws -> String {
        var values = ""
        for try await record in records {
            values += text(record.value)
            if text(record.value) == last { break }
        }
        return values
    }

    @Test("a consumer with a reset position continues where the logs differ")
    func continues() async throws {
        let broker = try broker()
        try await withClient(of: broker) { client in
            var configuration = ConsumerConfiguration()
            configuration.resetPosition = .latest
            let consumer = try Consumer(client, configuration)
            consumer.assign([partition: .earliest])
            #expect(try await read(consumer.records, until: "c") == "abc")
            try elect(broker)
            #expect(try await read(consumer.records, until: "z") == "xyz")
        }
    }

    @Test("a consumer without a reset position throws, and continues after a seek")
    func throwsError() async throws {
        let broker = try broker()
        try await withClient(of: broker) { client in
            let consumer = try Consumer(client)
            consumer.assign([partition: .earliest])
            _ = try await read(consumer.records, until: "c")
            try elect(broker)
            let error = await #expect(throws: ClientError.self) {
                try await read(consumer.records, until: "z")
            }
            guard case .positionOutOfRange(partition, Offset(3))? = error else {
                Issue.record("\(String(describing: error))")
                return
            }
            try await consumer.seek(partition, to: .offset(Offset(2)))
            #expect(try await read(consumer.records, until: "z") == "yz")
        }
    }

    @Test("lost records that were fetched but not read are dropped without an error")
    func prefetched() async throws {
        let broker = try broker()
        try await withClient(of: broker) { client in
            let consumer = try Consumer(client)
            consumer.assign([partition: .earliest])
            #expect(try await read(consumer.records, until: "a") == "a")
            while try await consumer.positions()[partition] != Offset(3) { await Task.yield() }
            try elect(broker)
            while try await consumer.positions()[partition] != Offset(4) { await Task.yield() }
            #expect(try await read(consumer.records, until: "z") == "xyz")
        }
    }

    @Test("commits have the leader epoch of the last record, with which the next member finds the truncation")
    func committedEpochs() async throws {
        let broker = try broker()
        try await withClient(of: broker) { client in
            var configuration = GroupConsumerConfiguration(groupID: "g", topics: ["t"])
            (configuration.start, configuration.commitMilliseconds) = (.earliest, nil)
            try await client.withGroupConsumer(configuration) { consumer in
                _ = try await read(consumer.records, until: "c")
                try await consumer.commit([partition: Offset(3)])
            }
            #expect(broker.state.withLock { $0.group.epochs[partition] } == LeaderEpoch(0))
            try elect(broker)
            try await client.withGroupConsumer(configuration) { consumer in
                #expect(try await read(consumer.records, until: "z") == "xyz")
                for (offset, epoch) in [(Int64(1), Int32(-1)), (2, 1), (4, 1), (5, -1)] {
                    try await consumer.commit([partition: Offset(offset)])
                    #expect(
                        broker.state.withLock { $0.group.epochs[partition] } == LeaderEpoch(epoch),
                        "\(offset)")
                }
            }
        }
    }

    @Test("a member with a consumer of its own commits the leader epoch of the last record")
    func memberEpochs() async throws {
        let broker = try broker()
        try await withClient(of: broker) { client in
            let member = GroupMember(client, GroupConsumerConfiguration(groupID: "g", topics: ["t"]))
            _ = try await member.join(topics: ["t"])
            let consumer = try Consumer(client)
            consumer.assign([partition: .earliest])
            _ = try await read(consumer.records, until: "c")
            try await member.commit([partition: Offset(3)], readBy: consumer)
            #expect(broker.state.withLock { $0.group.epochs[partition] } == LeaderEpoch(0))
            await member.leave()
        }
    }

    @Test("a committed epoch that the metadata never reaches is ignored, and resets nothing")
    func foreignEpoch() async throws {
        let broker = try broker()
        broker.state.withLock { state in
            state.group.offsets[partition] = Offset(2)
            state.group.epochs[partition] = LeaderEpoch(7)
        }
        try await withClient(of: broker, requestMilliseconds: 1_000) { client in
            var configuration = GroupConsumerConfiguration(groupID: "g", topics: ["t"])
            configuration.start = .earliest
            try await client.withGroupConsumer(configuration) { consumer in
                let values = try await read(consumer.records, until: "c")
                #expect(values == "c")
            }
        }
    }

    @Test("brokers before Kafka 2.3 are not asked, and reading continues at the position")
    func oldBroker() async throws {
        let broker = try broker(maximumVersions: [.offsetForLeaderEpoch: 2])
        try await withClient(of: broker) { client in
            let consumer = try Consumer(client)
            consumer.assign([partition: .earliest])
            _ = try await read(consumer.records, until: "c")
            try elect(broker)
            #expect(try await read(consumer.records, until: "z") == "z")
        }
    }
}
