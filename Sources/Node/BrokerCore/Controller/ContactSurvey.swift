internal import Base
internal import ClusterMetadata
package import ClusterRules
internal import NodeLinks
internal import RaftController
internal import Security
internal import Transport

/// Probes all other brokers and voters when a diagnosis asks for it. On the first lane.
///
/// The pings of `PeerWatch` do not suffice: they leave out fenced brokers, and voters without a broker.
package final class ContactSurvey {
    private let member: LocalQuorumMember
    /// Requests share the round that is under way, so many of them cause no more connections than one.
    private var waiting: [(NodeContact) -> Void] = []

    init(_ member: LocalQuorumMember) { self.member = member }

    package func probeAll(_ done: @escaping (NodeContact) -> Void) {
        waiting.append(done)
        if waiting.count > 1 { return }
        let (core, controller) = (member.core, member.controller)
        var targets: [Int32: (address: NodeAddress, use: PeerLinks.Use)] = [:]
        for id in controller.voterIDs {
            if let address = member.address(ofController: id) { targets[id] = (address, .voterContact) }
        }
        // Without a leader, the listeners of the controllers are the ones that matter.
        for broker in core.metadata.brokers.sorted
        where controller.leaderID != nil || targets[broker.id] == nil {
            if let peer = core.peer(broker.id) { targets[broker.id] = (peer.address, .brokerContact) }
        }
        targets[core.nodeID] = nil
        let asked = targets.sorted { $0.key < $1.key }
        let gathering = GatheredAnswers<(Int32, NodeContact.Reach)>(count: asked.count) { [self] reaches in
            // A link that is kept would wait for its backoff, and a stopped node would seem silent.
            for (id, target) in asked { core.peers.close(id, target.use) }
            let contact = NodeContact(
                node: core.nodeID, leader: controller.leaderID, voters: controller.voterIDs,
                peers: Dictionary(uniqueKeysWithValues: reaches))
            for done in exchange(&waiting, with: []) { done(contact) }
        }
        for (number, (id, target)) in asked.enumerated() {
            let probe = BrokerProbe { answer in
                let reach: NodeContact.Reach =
                    answer == .answered ? .answered : answer == .refused ? .refused : .silent
                gathering.recordAnswer((id, reach), number)
            }
            core.peers.send(probe, to: id, at: target.address, target.use)
        }
        if asked.isEmpty { gathering.finishIfEmpty() }
    }
}
