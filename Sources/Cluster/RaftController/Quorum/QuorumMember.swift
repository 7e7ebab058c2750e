internal import RaftConsensus

/// The identity and configuration of this node as a quorum member.
struct QuorumMember {
    var replica: ReplicaKey
    /// The voters to use if neither a snapshot nor the log lists any.
    var configuredVoters: Quorum
    var raft: RaftConfiguration

    /// Whether a voter is this node with its present disk.
    func isOwn(_ voter: Voter) -> Bool { voter.matches(replica) }
}
