import Base
import DMQClient
import Testing

/// Transactions with a real broker; see `BrokerUnderTest`.
@Suite("Transactions", .serialized)
struct TransactionTests {
    private struct Refusal: Error {}

    private func producer(_ client: Client, _ id: String) throws -> Producer {
        var configuration = ProducerConfiguration()
        configuration.transactionalID = id
        configuration.lingerMilliseconds = 0
        return try Producer(client, configuration)
    }

    /// All records that a consumer with the default settings gets up to now.
    private func committed(_ topic: String, _ client: Client) async throws -> [String] {
        let place = TopicPartition(topic: topic, partition: 0)
        let end = try await client.offsets([place], .latest)[place]?.offset ?? .zero
        let consumer = try Consumer(client)
        defer { consumer.close() }
        consumer.assign([place: .earliest])
        var values: [String] = []
        for try await batch in consumer.batches {
            values += try batch.records().map { text($0.value) }
            if batch.nextPosition >= end { break }
        }
        return values
    }

    @Test("consumers see the records of committed transactions only")
    func outcomes() async throws {
        try await BrokerUnderTest.run { client, prefix in
            let topic = prefix + "t"
            try await BrokerUnderTest.createTopic(topic, partitions: 1, client)
            let producer = try producer(client, prefix + "x")
            await #expect(throws: ClientError.self) {
                try await producer.send(topic: topic, key: nil, value: bytes("outside"))
            }
            for round in 0..<3 {
                let value = try await producer.withTransaction { _ in
                    for number in 0..<5 {
                        try await producer.enqueue(topic: topic, key: nil, value: bytes("\(round).\(number)"))
                    }
                    return round
                }
                #expect(value == round)
                await #expect(throws: Refusal.self) {
                    try await producer.withTransaction { _ in
                        try await producer.send(topic: topic, key: nil, value: bytes("aborted"))
                        try await producer.enqueue(topic: topic, key: nil, value: bytes("aborted"))
                        throw Refusal()
                    }
                }
            }
            try await producer.withTransaction { _ in }
            try await producer.withTransaction { _ in
                try await producer.send(topic: topic, key: nil, value: bytes("end"))
            }
            let expected = (0..<3).flatMap { round in (0..<5).map { "\(round).\($0)" } } + ["end"]
            #expect(try await committed(topic, client) == expected)
        }
    }

    @Test("a failed record aborts the transaction, and the next one works")
    func failedRecord() async throws {
        try await BrokerUnderTest.run { client, prefix in
            let topic = prefix + "t"
            let settings = [(name: "max.message.bytes", value: "1000")]
            let created = try await Admin(client).createTopics([
                NewTopic(topic, partitions: 1, replicationFactor: 1, settings: settings)
            ])
            _ = try created[topic]?.get()
            let producer = try producer(client, prefix + "x")
            let error = await #expect(throws: ClientError.self) {
                try await producer.withTransaction { _ in
                    try await producer.enqueue(topic: topic, key: nil, value: bytes("small"))
                    try await producer.enqueue(
                        topic: topic, key: nil, value: [UInt8](repeating: 0, count: 2000))
                }
            }
            guard case .transactionAborted = error else {
                Issue.record("\(String(describing: error))")
                return
            }
            #expect(error?.recovery == .abortTransaction)
            try await producer.withTransaction { _ in
                try await producer.send(topic: topic, key: nil, value: bytes("next"))
            }
            #expect(try await committed(topic, client) == ["next"])
        }
    }

    @Test("a newer producer with the same ID fences the older one")
    func fencing() async throws {
        try await BrokerUnderTest.run { client, prefix in
            let topic = prefix + "t"
            try await BrokerUnderTest.createTopic(topic, partitions: 1, client)
            let (old, new) = (try producer(client, prefix + "x"), try producer(client, prefix + "x"))
            let error = await #expect(throws: ClientError.self) {
                try await old.withTransaction { _ in
                    try await old.send(topic: topic, key: nil, value: bytes("old"))
                    try await new.withTransaction { _ in
                        try await new.send(topic: topic, key: nil, value: bytes("new"))
                    }
                }
            }
            guard case .producerFenced = error else {
                Issue.record("\(String(describing: error))")
                return
            }
            #expect(error?.recovery == .giveUp)
            await #expect(throws: ClientError.self) { try await old.withTransaction { _ in } }
            #expect(try await committed(topic, client) == ["new"])
        }
    }

    @Test("a copy with offsets in its transactions has each record once, though some transactions fail")
    func copy() async throws {
        try await BrokerUnderTest.run { client, prefix in
            let (source, target) = (prefix + "source", prefix + "target")
            for topic in [source, target] {
                try await BrokerUnderTest.createTopic(topic, partitions: 1, client)
            }
            let filler = try Producer(client)
            for number in 0..<20 {
                // Each record is a batch of its own.
                try await filler.send(topic: source, key: nil, value: bytes("\(number)"))
            }
            let producer = try producer(client, prefix + "x")
            var configuration = GroupConsumerConfiguration(groupID: prefix + "g", topics: [source])
            configuration.start = .earliest
            configuration.commitMilliseconds = nil
            configuration.fetching.isolation = .readCommitted
            configuration.fetching.partitionByteCount = 1
            var failures = 0
            try await client.withGroupConsumer(configuration) { consumer in
                for try await batch in consumer.batches {
                    let records = try batch.records()
                    do {
                        try await producer.withTransaction { transaction in
                            for record in records {
                                try await producer.enqueue(topic: target, key: nil, value: record.value)
                            }
                            try await transaction.sendOffsets(of: consumer)
                            if failures < 3 { throw Refusal() }
                        }
                    } catch is Refusal {
                        failures += 1
                        try await consumer.rewind()
                        continue
                    }
                    if batch.nextPosition == Offset(20) { break }
                }
            }
            #expect(try await committed(target, client) == (0..<20).map { "\($0)" })
            let place = TopicPartition(topic: source, partition: 0)
            #expect(try await Admin(client).groupOffsets(of: prefix + "g")[place]?.offset == Offset(20))
        }
    }
}
