import KafkaProtocol
import NodeLinks
import RecordFormat
import Testing

@testable import DMQClient

@Suite("Closing a client")
struct ClosingTests {
    /// Closes a client as soon as `call` waits, and expects that the call says so.
    private func close(_ broker: FakeBroker, during call: @escaping @Sendable (Client) async throws -> Void)
        async throws
    {
        defer { broker.stop() }
        let client = try Client(ClientConfiguration(bootstrapServers: [broker.address]))
        let hasEnded = Watched(false)
        let task = Task {
            defer { hasEnded.update { $0 = true } }
            try await call(client)
        }
        while !hasEnded.value,
            try await client.perform({ core, done in done(.success(core.members.isEmpty)) })
        {}
        await client.close()
        let error = await #expect(throws: ClientError.self) { try await task.value }
        #expect(error?.description == ClientError.closed.description)
    }

    @Test("a search for offsets fails in the pause between two attempts")
    func offsets() async throws {
        let broker = try FakeBroker(topics: ["t": 1]) { api, _ in
            api == .listOffsets ? .refuse(.notLeaderOrFollower) : nil
        }
        try await close(broker, during: warm)
    }

    @Test("an admin call fails in the pause between two attempts")
    func adminCall() async throws {
        let broker = try FakeBroker(topics: ["t": 1]) { api, _ in api == .deleteTopics ? .disconnect : nil }
        try await close(broker) { _ = try await Admin($0).deleteTopics(["t"]) }
    }

    @Test("calls with connections of their own fail", arguments: [true, false])
    func ownConnections(_ asksForContacts: Bool) async throws {
        let broker = try FakeBroker(topics: [:]) { _, _ in .silence }
        let address = NodeAddress(host: "localhost", port: broker.port)
        try await close(broker) { client in
            if asksForContacts {
                _ = try await Admin(client).describeContacts(at: [address], milliseconds: 30_000) { _ in true
                }
            } else {
                _ = try await Admin(client).clusterIDs(at: [address], milliseconds: 30_000)
            }
        }
    }
}
