// Raft roles and their transitions (KIP-595, KIP-996). An unattached node has no leader. A prospective node
// runs a pre-vote. An observer is a node that fetches the log but does not vote.
//
//   from          to            when
//   any           unattached    the node learns of a higher epoch, but not of its leader
//   any           follower      the node learns the leader of a higher epoch or of the current epoch
//   unattached    prospective   a voter's election time-out expires
//   follower      prospective   a voter's fetch time-out expires, or the leader refuses connections
//   follower      unattached    an observer's fetch time-out expires, or the leader has resigned
//   prospective   candidate     the pre-vote is won: the node starts the next epoch and votes for itself
//   prospective   follower      the pre-vote is lost or times out, and a leader is known
//   prospective   unattached    the pre-vote is lost or times out, and no leader is known
//   candidate     leader        a majority has granted its vote
//   candidate     prospective   the election times out, or is lost and the backoff has passed
//   leader        resigned      `resign` is called, or a majority has stopped fetching, or the leader's
//                               removal from the voter set is committed
//   resigned      prospective   a voter's election time-out expires
//   resigned      unattached    an observer's election time-out expires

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
