internal import Base

/// Rules that keep a node from being elected on a history that the quorum has left: the empty log of a new
/// disk, or a log from before a recovery of the quorum. Decision 0044 has the reasons.
extension RaftNode {
    /// Whether voters are known by node ID only. A node with a new disk then takes itself for a voter, and
    /// two of them could elect each other.
    var lacksDirectoryIDs: Bool { log.voters.quorum.voters.contains { $0.key.directoryID == nil } }

    /// Whether an election of this node would begin a new cluster.
    var isFounding: Bool { log.endOffset == 0 && lacksDirectoryIDs }

    /// The votes with which this node begins a ballot. Its node ID may be that of a voter with another disk,
    /// whose vote it must not cast.
    var ownVote: Set<Int32> { isVoter ? [replica.id] : [] }

    /// Learns from any message that records are committed, also if its sender is not the leader.
    mutating func noteHistory(in body: RaftMessage.Body) {
        guard lacksDirectoryIDs else { return }
        let addressed: ReplicaKey
        switch body {
        case .fetchAnswer(let answer):
            committedElsewhere = max(committedElsewhere, answer.highWatermark)
            return
        case .vote(let request): addressed = request.voter
        case .beginQuorumEpoch(let request): addressed = request.voter
        default: return
        }
        // The sender knows this voter with another disk. Directory IDs enter a log only after a commit.
        if let directory = addressed.directoryID, directory != replica.directoryID { noteClusterExists() }
    }

    /// Reports that another node has committed records, so that no empty log may be elected.
    public mutating func noteClusterExists() { committedElsewhere = max(committedElsewhere, 1) }

    /// Whether a log that ends at `end` is known to lack committed records, for an election in `epoch`.
    func isObsolete(_ end: OffsetAndEpoch, in epoch: RaftEpoch) -> Bool {
        (lacksDirectoryIDs && end.offset < committedElsewhere) || epoch.isAfterRecovery(of: end.epoch)
    }

    /// Whether the pre-vote for a new cluster still waits for a voter, which may have the log of an old one.
    func awaitsAllVoters(_ ballot: Ballot) -> Bool {
        role == .prospective && isFounding
            && !log.voters.quorum.voters.allSatisfy {
                ballot.granted.contains($0.key.id) || ballot.refused.contains($0.key.id)
            }
    }
}

extension RaftEpoch {
    /// How many epochs a recovery of the quorum skips.
    private static let recoveryJump: Int32 = 1 << 24

    /// The epoch in which a quorum goes on that is recovered from a node in this epoch; nil if too few are
    /// left.
    public var recovered: RaftEpoch? {
        let next = RaftEpoch(rawValue.addingSaturated(Self.recoveryJump))
        return next < .highestLearned ? next : nil
    }

    /// Whether a recovery lies between `earlier` and this epoch. Half of the jump allows for the elections
    /// that the lost voters have held since the survivor last heard of them.
    func isAfterRecovery(of earlier: RaftEpoch) -> Bool {
        rawValue.subtractingSaturated(earlier.rawValue) >= Self.recoveryJump / 2
    }

    /// Whether this epoch is so far ahead of `earlier` that a few more requests could imitate a recovery.
    func isNearRecovery(of earlier: RaftEpoch) -> Bool {
        rawValue.subtractingSaturated(earlier.rawValue) >= Self.recoveryJump / 4
    }
}
