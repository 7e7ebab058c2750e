import DMQClient
import EmbeddedBroker
import Testing

@Suite("Leases while a node fails", .timeLimit(.minutes(3)))
struct CoordinationFailoverTests {
    @Test("a lease keeps its holder and token when one of three voters stops", arguments: [true, false])
    func failover(stopsController: Bool) async throws {
        try await withThreeVoters { client, nodes in
            let coordination = Coordination(client)
            let session = try await coordination.beginSession(timeoutMilliseconds: 600_000)
            let lease = try #require(try await coordination.acquireLease("writer", for: session))
            let controller = try await Admin(client).describeQuorum().leaderID
            let stopped = try #require(nodes[stopsController ? controller : controller % 3 + 1])
            await stopped.stop()
            #expect(try await coordination.lease("writer") == lease)
        }
    }

    /// The cluster grows from one node, because the ports are not known before the start.
    private func withThreeVoters(_ body: (Client, [Int32: EmbeddedBroker]) async throws -> Void) async throws
    {
        // A node that stops hands nothing over first.
        let common = ["controlled.shutdown.enable": "false"]
        try await BrokerUnderTest.embedded(settings: common.merging(["node.id": "1"]) { $1 }) {
            client, first in
            var nodes: [Int32: EmbeddedBroker] = [1: first]
            var failure: (any Error)?
            do {
                for id: Int32 in [2, 3] {
                    let own = ["node.id": "\(id)", "controller.quorum.bootstrap.servers": first.address]
                    let node = try await EmbeddedBroker(settings: common.merging(own) { $1 })
                    nodes[id] = node
                    try await addVoter(id, at: node.address, Admin(client))
                }
                let all = try Client(ClientConfiguration(bootstrapServers: nodes.values.map(\.address)))
                do { try await body(all, nodes) } catch { failure = error }
                await all.close()
            } catch {
                failure = error
            }
            for node in nodes.values { await node.stop() }
            if let failure { throw failure }
        }
    }

    private func addVoter(_ id: Int32, at address: String, _ admin: Admin) async throws {
        var directory: DirectoryID?
        // A leader knows an observer only after a fetch from it.
        while directory == nil {
            directory = try await admin.describeQuorum().observers.first { $0.id == id }?.directoryID
        }
        try await admin.addVoter(
            id, directoryID: try #require(directory), listener: "PLAINTEXT", endpoint: Admin.address(address))
    }
}
