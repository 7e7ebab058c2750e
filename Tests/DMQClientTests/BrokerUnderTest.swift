import DMQClient
import EmbeddedBroker
import Foundation

/// The broker for tests of the client as a whole: one inside this process, or the one that the environment
/// variable `DMQ_TEST_BOOTSTRAP` names, as `host:port`. Any broker that speaks Kafka's protocol will do.
enum BrokerUnderTest {
    /// Runs `body` with a client and the prefix of the names that it may use.
    static func run(_ body: (Client, String) async throws -> Void) async throws {
        let prefix = "client-\(UUID().uuidString.prefix(8))-"
        if let address = ProcessInfo.processInfo.environment["DMQ_TEST_BOOTSTRAP"] {
            return try await run(address, prefix, body)
        }
        try await embedded { client, _ in try await body(client, prefix) }
    }

    /// Runs `body` with a broker inside this process, for what only dmq can do.
    static func embedded(
        settings: [String: String] = [:], _ body: (Client, EmbeddedBroker) async throws -> Void
    ) async throws {
        let broker = try await EmbeddedBroker(settings: settings)
        do {
            try await run(broker.address, "") { client, _ in try await body(client, broker) }
        } catch {
            await broker.stop()
            throw error
        }
        await broker.stop()
    }

    private static func run(
        _ address: String, _ prefix: String, _ body: (Client, String) async throws -> Void
    ) async throws {
        let client = try Client(ClientConfiguration(bootstrapServers: [address]))
        do {
            try await body(client, prefix)
        } catch {
            await client.close()
            throw error
        }
        await client.close()
    }

    static func createTopic(_ name: String, partitions: Int32, _ client: Client) async throws {
        let topic = NewTopic(name, partitions: partitions, replicationFactor: 1)
        for result in try await Admin(client).createTopics([topic]).values { _ = try result.get() }
    }
}
