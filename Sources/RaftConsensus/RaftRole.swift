// Raft roles and their transitions (KIP-595, KIP-996):
//
//   from          to            when
//   any           unattached    a higher epoch without a known leader
//   any           follower      a higher epoch with its leader; the current epoch's leader becomes known
//   unattached    prospective   a voter's election time-out
//   follower      prospective   a voter's fetch time-out, or the leader refuses connections
//   follower      unattached    an observer's fetch time-out; the leader has resigned
//   prospective   candidate     the pre-vote is won: the node starts the next epoch and votes for itself
//   prospective   follower      the pre-vote is lost or times out, and a leader is known
//   prospective   unattached    the pre-vote is lost or times out, and no leader is known
//   candidate     leader        a majority has granted its vote
//   candidate     prospective   the election times out, or is lost and the backoff has passed
//   leader        resigned      `resign` is called; no majority fetches; its removal is committed
//   resigned      prospective   a voter's election time-out
//   resigned      unattached    an observer's election time-out

/// The role of a Raft node in its current epoch.
public enum RaftRole: String, Hashable, Sendable {
    /// The node has no leader. It asks other nodes for one until its election time-out.
    case unattached
    /// The node runs a pre-vote: it asks whether it would be elected, without raising the epoch.
    case prospective
    /// The node has started a new epoch and requests votes.
    case candidate
    case leader
    case follower
    /// The node was the leader of this epoch and has stepped down.
    case resigned
}

/// The node IDs of the voters that have granted or refused their vote in the current election or pre-vote.
struct Ballot: Hashable, Sendable {
    var granted: Set<Int32>
    var refused: Set<Int32> = []
}
