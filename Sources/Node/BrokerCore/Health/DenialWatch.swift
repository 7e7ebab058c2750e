internal import Base
package import ClusterRules
internal import Transport

/// Tells health when other nodes deny this one. Changes of ACLs and certificates are checked beforehand, but
/// not a changed `super.users`, a certificate at the start, or a change under a controller of Kafka's.
package final class DenialWatch: LaneService {
    /// Denied votes and fetches are repeated well within this time.
    private static let memoryMilliseconds: Int64 = 5_000

    private let core: LaneCore

    package init?(_ broker: BrokerLane) { core = broker.core }

    package var findings: [Finding] {
        guard let time = core.peers.lastDenial,
            core.lane.now < time.adding(milliseconds: Self.memoryMilliseconds)
        else { return [] }
        return [.ofDeniedNode(core.nodeID)]
    }
}
