import Base
internal import ClusterRules
internal import ClusterTools
internal import CommandSupport
import DMQClient
internal import KafkaProtocol
internal import NodeReport
internal import TextFormats

/// The parts of a bundle that each node has: its machine, its metrics and its settings.
struct NodeParts: Sendable {
    private let client: Client
    private let brokers: Set<Int32>
    private let online: Set<Int32>
    /// The brokers that are asked directly. The first of them asks the other nodes.
    private let reachable: [Int32]
    private let voters: Set<Int32>

    /// Finds the nodes. That needs no quorum.
    init(_ client: Client) async throws {
        self.client = client
        let admin = Admin(client)
        let all = try await admin.describeCluster(includesFenced: true).brokers
        let addresses = all.map(\.endpoint).filter { $0.port != 0 }
        let contacts = (try? await admin.contacts(at: addresses)) ?? []
        brokers = Set(all.map(\.id))
        online = Set(all.filter { !$0.isFenced }.map(\.id))
        let answering = online.intersection(contacts.map(\.node))
        reachable = (answering.isEmpty ? online : answering).sorted()
        voters = Set(contacts.flatMap(\.voters))
    }

    /// The machines of the bootstrap servers, for a cluster that cannot list its nodes. A node tells them
    /// even while it waits for its quorum.
    static func ofBootstrapServers(_ client: Client) async -> [Int32: [UInt8]] {
        await withTaskGroup(of: ScrubResponse.Node?.self) { group in
            for server in client.configuration.bootstrapServers {
                group.addTask {
                    let request = NodeQuestion(.machine, node: nil).request(isRelayed: false)
                    let limit = min(client.configuration.apiMilliseconds, Admin.contactMilliseconds)
                    let response = try? await client.withTwin(servers: [server]) { admin in
                        try await admin.within(milliseconds: limit).send(request, versions: 0...0) {
                            $0.errorCode
                        }
                    }
                    return response?.nodes.first
                }
            }
            var machines: [Int32: [UInt8]] = [:]
            for await case let node? in group {
                guard case .report(let bytes) = NodeQuestion.Reply(in: node.unknownTaggedFields) else {
                    continue
                }
                machines[node.nodeID] = bytes
            }
            return machines
        }
    }

    static func machinePath(of node: Int32) -> String { "nodes/\(node)/machine.json" }

    var all: [BundlePart] {
        brokers.union(voters).sorted().flatMap { node in
            let machine = BundlePart(path: Self.machinePath(of: node), like: client) {
                try await write(.machine, of: node, $0, $1)
            }
            let metrics = BundlePart(path: "nodes/\(node)/metrics.txt", like: client) {
                try await write(.metrics, of: node, $0, $1)
            }
            let settings = BundlePart(path: "nodes/\(node)/settings.jsonl", like: client) { admin, output in
                guard online.contains(node) else { throw CommandFailure("broker \(node) is offline") }
                for entry in try await admin.describeSettings(of: .broker(node)) {
                    try output.json { entry.writeWithoutSecret(&$0) }
                }
                return true
            }
            return [machine, metrics] + (brokers.contains(node) ? [settings] : [])
        }
    }

    private func write(_ subject: NodeQuestion.Subject, of node: Int32, _ admin: Admin, _ output: Output)
        async throws -> Bool
    {
        guard let asked = reachable.contains(node) ? node : reachable.first else {
            throw CommandFailure("no broker is online that could ask node \(node)")
        }
        let request = NodeQuestion(subject, node: node).request(isRelayed: asked != node)
        // The broker's own words name the missing permission. The client would guess that of a scrub.
        let answers = await admin.send(request, toEachOf: [asked], versions: 0...0) { _ in .none }
        let response = try answers.first?.answer.get()
        if let response, response.errorCode != .none {
            throw CommandFailure(
                response.errorMessage ?? "broker \(asked) answers \(response.errorCode.name)")
        }
        let found = response?.nodes.first { $0.nodeID == node }
        switch NodeQuestion.Reply(in: found?.unknownTaggedFields ?? []) {
        case .report(let bytes): try output.write(bytes)
        case .failure(let reason): throw CommandFailure(reason)
        case nil where [ErrorCode.none, .unsupportedVersion].contains(found?.errorCode):
            throw CommandFailure("node \(node) runs Kafka, which does not tell that")
        case nil: throw CommandFailure("node \(node) does not answer broker \(asked)")
        }
        return true
    }
}

extension ConfigEntry {
    /// Brokers withhold passwords and keys. Other settings may have a secret by mistake, or within a URL.
    func writeWithoutSecret(_ json: inout JSONText) {
        json.field("name", name)
        json.field("value", isSensitive ? nil : value.map(SecretText.shown))
        json.field("source", source)
        json.field("sensitive", isSensitive)
    }
}
