internal import Base
internal import ClusterRules
internal import KafkaProtocol

/// The check `nodes`: what each node has found in its files, its settings and its limits. One broker passes
/// the question on, because clients cannot reach the voters that are no brokers.
struct NodeReports<Source: HealthSource> {
    private let source: Source
    private let facts: ClusterFacts
    /// The brokers to try, and the nodes for which they do not wait.
    private let relays: [Int32]
    private let skipped: [Int32]

    /// The broker that reaches the most nodes is asked first, so that one broken link hides no node's damage.
    init(_ source: Source, _ facts: ClusterFacts) {
        (self.source, self.facts) = (source, facts)
        let unreachable = facts.unreachable.map(\.id)
        let candidates = source.ownNode.map { [$0] } ?? facts.online.filter { !unreachable.contains($0) }
        let best = facts.contacts.filter { candidates.contains($0.node) }.min {
            $0.unreachable.count < $1.unreachable.count
        }
        let skipped = best?.unreachable ?? facts.silent.keys.sorted()
        self.skipped = skipped
        relays =
            candidates.filter { $0 == best?.node }
            + candidates.filter { $0 != best?.node && !skipped.contains($0) }
    }

    /// - Returns: whether the controller is Kafka's, or of a release without these reports.
    func add(to result: inout ClusterFacts) async -> Bool {
        var nodes: [ScrubResponse.Node]
        switch await askAll() {
        case .success(let found): nodes = found
        case .failure(let failure):
            result.checks[.nodes] = CheckEvidence(gap: failure.reason.map { CheckGap($0) })
            return false
        }
        // One late probe or answer must not leave a running broker unchecked.
        let late = nodes.filter { Self.isMissing($0) && facts.online.contains($0.nodeID) }.map(\.nodeID)
        let again = await source.ask(question(), of: late.filter { facts.silent[$0] == nil })
        for index in nodes.indices {
            guard case .success(let response)? = again[nodes[index].nodeID] else { continue }
            nodes[index] = response.nodes.first { $0.nodeID == nodes[index].nodeID } ?? nodes[index]
        }
        let status = ScrubStatus(nodes)
        result.integrity = status.reports
        // A node surveys all partitions itself, whatever its reader may see.
        result.reported = status.findings.filter { source.ownNode == nil || $0.code != .hiddenTopicsFail }
        let missing = nodes.filter(Self.isMissing).map(\.nodeID)
        let reason = missing.first { !facts.fenced.contains($0) } ?? missing.first
        result.checks[.nodes] = CheckEvidence(
            gap: reason.flatMap { status.failures[$0] }.map { CheckGap($0, nodes: missing) })
        return nodes.contains { $0.nodeID == facts.leader && $0.errorCode == .unsupportedVersion }
    }

    private static func isMissing(_ node: ScrubResponse.Node) -> Bool {
        node.errorCode != .none && node.errorCode != .unsupportedVersion
    }

    private func question(includesPeers: Bool = false) -> HealthQuestion<ScrubRequest> {
        let request = ScrubRequest(
            operation: ScrubOperation.describe.rawValue, includesPeers: includesPeers,
            skippedNodes: includesPeers ? skipped : [],
            includesFenced: includesPeers && !facts.contacts.isEmpty)
        return HealthQuestion(request, 0...0) { $0.errorCode }
    }

    /// Kafka's brokers do not serve the request.
    private func askAll() async -> Result<[ScrubResponse.Node], Unanswered> {
        var failure = relays.isEmpty ? Unanswered.refused("no broker is online") : .unsupported
        for relay in relays {
            switch await source.ask(question(includesPeers: true), of: [relay])[relay] {
            case .success(let response)?: return .success(response.nodes)
            case .failure(.unsupported)?, nil: continue
            case .failure(let other)?: failure = other
            }
        }
        return .failure(failure)
    }
}
