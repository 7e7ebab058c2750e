import RecordFormat

@testable import Replication

/// What can be wrong in a simulated cluster, each to be found by the checker. The bugs are in the messages
/// and in the controller's answers, as the brokers are told them; the replicas themselves are those that
/// ship.
enum PlantedBug: CaseIterable {
    /// A leader takes its own records for replicated at once.
    case acknowledgesAlone
    /// Followers are not told where their logs part from the leader's, and keep what they have.
    case skipsTruncation
    /// The high watermark is the largest end offset of the followers, not the smallest.
    case takesMaximum
    /// A leader believes that a replica has left the in-sync replicas without the controller.
    case shrinksAlone
    /// Followers report records as synced that are only written.
    case claimsUnsynced

    /// A part of the failure that the bug must cause.
    var symptom: String {
        switch self {
        case .acknowledgesAlone, .takesMaximum, .shrinksAlone, .claimsUnsynced: "which may lead"
        case .skipsTruncation: "committed was"
        }
    }

    /// Whether whole nodes get it by changed messages.
    var isInMessages: Bool { self == .skipsTruncation || self == .shrinksAlone || self == .claimsUnsynced }
}

extension LeaderReplica {
    /// Has the leader believe that a follower has everything before `offset`.
    func claim(_ offset: Offset, of id: Int32, brokerEpoch: Int64, now: Duration) {
        _ = try? takeProgress(
            FollowerProgress(
                nodeID: id, brokerEpoch: brokerEpoch, fetchOffset: offset, syncedEndOffset: nil,
                logStartOffset: .zero, lastFetchedEpoch: .none), now: now)
    }
}

extension ClusterSimulation {
    func plantClaims(_ node: SimulatedNode) {
        guard bug == .acknowledgesAlone || bug == .takesMaximum else { return }
        let now = Duration.nanoseconds(Int64(clock.monotonicNanoseconds()))
        for leader in node.leaders {
            let others = leader.followers.filter { $0.nodeID != node.id }
            let end = bug == .takesMaximum ? others.map(\.logEndOffset).max() : leader.log.writtenEndOffset
            guard let end else { continue }
            for other in others where other.logEndOffset < end {
                leader.claim(
                    end, of: other.nodeID, brokerEpoch: metadata.brokers[other.nodeID]?.epoch ?? -1, now: now)
            }
        }
    }
}
