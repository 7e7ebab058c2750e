internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import NodeLinks
internal import RaftController
internal import Transport

/// Knows which controllers Kafka runs, while a cluster moves between Kafka and dmq (decision 0059). On the
/// first lane.
///
/// Connections show what the leader is. The metadata shows the other voters: while this node is the active
/// controller, it probes those that Kafka has run, and records when dmq answers in their place.
package final class KafkaControllers {
    private unowned let member: LocalQuorumMember
    /// By node ID, for the controllers whose last connection has reached Kafka.
    private var versions: [Int32: PeerVersions] = [:]
    private var lastLeaderID: Int32?
    private var isProbing = false

    private static let probeMilliseconds: Int64 = 1_000

    init(_ member: LocalQuorumMember) { self.member = member }

    func noteConnection(to node: Int32, _ served: PeerVersions) {
        versions[node] = served.isKafkaController ? served : nil
    }

    package func contains(_ node: Int32) -> Bool { versions[node] != nil }

    /// Fills in what lanes need to know. During an election the last leader counts.
    func describe(in state: inout QuorumState) {
        lastLeaderID = state.leaderID ?? lastLeaderID
        state.kafkaVersions = lastLeaderID.flatMap { versions[$0] }
        state.kafkaNode =
            state.kafkaVersions == nil ? member.controller.kafkaNode : lastLeaderID
    }

    /// Probes the voters until Kafka runs none of them, if this node is the active controller.
    func watch() {
        if isProbing || unreplaced.isEmpty { return }
        isProbing = true
        // Not from within the controller's callbacks.
        member.core.lane.schedule(afterMilliseconds: 0) { [weak self] in self?.probeAll() }
    }

    private var unreplaced: [Int32] {
        let controller = member.controller
        guard controller.isActive, controller.image.isAdoptedFromKafka else { return [] }
        return controller.voterIDs.filter { controller.image.isKafkaController($0) }
    }

    private func probeAll() {
        let voters = unreplaced
        isProbing = !voters.isEmpty
        guard isProbing else { return }
        for id in voters { probe(id) }
        member.core.lane.schedule(afterMilliseconds: Self.probeMilliseconds) { [weak self] in self?.probeAll()
        }
    }

    private func probe(_ id: Int32) {
        if id == member.core.nodeID { return noteReplaced(id) }
        guard let address = member.address(ofController: id) else { return }
        let request = APIVersionsRequest(clientSoftwareName: "dmq", clientSoftwareVersion: Release.version)
        member.core.peers.ask(
            request, of: id, at: address, .voters, milliseconds: PeerLinks.answerMilliseconds
        ) {
            [weak self] result in
            guard let self, case .success = result, !contains(id) else { return }
            noteReplaced(id)
        }
    }

    private func noteReplaced(_ id: Int32) {
        let logger = member.core.logger
        member.controller.submit(ReplaceKafkaController(controllerID: id)) { result in
            guard case .success(true) = result else { return }
            logger.log(.info, "controller of Kafka replaced", [LogField("controller", id)])
        }
    }
}
