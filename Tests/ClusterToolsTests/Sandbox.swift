import DMQClient
import EmbeddedBroker
import Foundation

/// The partition that `fill` writes to.
let events = TopicPartition(topic: "events", partition: 0)

/// Runs `body` with a client of a new broker.
func withBroker(_ body: (Client) async throws -> Void) async throws {
    let broker = try await EmbeddedBroker(settings: ["offsets.topic.num.partitions": "1"])
    let client = try Client(ClientConfiguration(bootstrapServers: [broker.address]))
    var failure: (any Error)?
    do { try await body(client) } catch { failure = error }
    await client.close()
    await broker.stop()
    if let failure { throw failure }
}

/// Runs `body` with the path of a new folder, and removes it afterwards.
func withFolder(_ body: (String) async throws -> Void) async throws {
    let path = NSTemporaryDirectory() + "dmq-tools-\(UUID())"
    try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(atPath: path) }
    try await body(path)
}

/// Creates the topic `events` with the values a, b and c, of which the group `readers` has read one.
func fill(_ client: Client) async throws {
    let admin = Admin(client)
    let topic = NewTopic(events.topic, partitions: 1, settings: [("retention.ms", "86400000")])
    _ = try await admin.createTopics([topic])[events.topic]?.get()
    try await append(["a", "b", "c"], client)
    try await admin.setGroupOffsets(of: "readers", [events: GroupOffset(offset: Offset(1))])[events]?.get()
}

func append(_ values: [String], _ client: Client) async throws {
    let producer = try Producer(client)
    for value in values { try await producer.send(value, to: .text(events.topic)) }
    try await producer.close()
}
