import DMQClient
import EmbeddedBroker
import Testing

/// A test with a broker of its own, which starts in milliseconds.
@Test func recordsArriveInOrder() async throws {
    let broker = try await EmbeddedBroker()
    let client = try Client(ClientConfiguration(bootstrapServers: [broker.address]))
    let lines = TypedTopic<String>.text("lines")

    let producer = try Producer(client)
    for line in ["one", "two", "three"] { try await producer.send(line, to: lines) }
    try await producer.close()

    let consumer = try Consumer(client)
    consumer.assign([TopicPartition(topic: lines.name, partition: 0): .earliest])
    var seen: [String] = []
    for try await record in consumer.records {
        seen.append(try lines.value(of: record) ?? "")
        if seen.count == 3 { break }
    }
    #expect(seen == ["one", "two", "three"])

    consumer.close()
    await client.close()
    await broker.stop()
}

/// This package enables no traits of dmq.
@Test func codecsNeedTheirTraits() async throws {
    let broker = try await EmbeddedBroker()
    let client = try Client(ClientConfiguration(bootstrapServers: [broker.address]))
    var configuration = ProducerConfiguration()
    configuration.codec = .zstd
    let error = #expect(throws: ClientError.self) { try Producer(client, configuration) }
    #expect(error?.description.contains("enable its trait") == true)

    await client.close()
    await broker.stop()
}
