import Base
import DMQClient
import RecordFormat
import SystemIO
import Testing

@Suite("Groups whose records were deleted", .timeLimit(.minutes(1)))
struct SkippedRecordTests {
    @Test("a member whose offset is before the log start reads the earliest record, and reports the gap")
    func beforeTheStart() async throws {
        try await BrokerUnderTest.run { client, prefix in
            let (topic, group) = (prefix + "t", prefix + "g")
            let place = TopicPartition(topic: topic, partition: 0)
            try await BrokerUnderTest.createTopic(topic, partitions: 1, client)
            let producer = try Producer(client)
            for value in ["a", "b", "c", "d"] {
                try await producer.send(topic: topic, key: nil, value: bytes(value))
            }
            try await producer.close()
            let admin = Admin(client)
            try await admin.setGroupOffsets(of: group, [place: GroupOffset(offset: Offset(1))])[place]?.get()
            _ = try await admin.deleteRecords([place: Offset(3)])[place]?.get()
            let gaps = Locked<[Range<Offset>]>([])
            var configuration = GroupConsumerConfiguration(groupID: group, topics: [topic])
            configuration.fetching.recordsSkipped = { _, offsets in gaps.withLock { $0.append(offsets) } }
            let first = try await client.withGroupConsumer(configuration) { consumer in
                try await consumer.records.first { _ in true }
            }
            #expect(text(first?.value) == "d")
            #expect(gaps.withLock { $0 } == [Offset(1)..<Offset(3)])
        }
    }
}
