internal import Base

/// Decides, on the leader, what follows when a node with a voter's ID and another disk asks to vote.
///
/// The disk is replaced by two ordinary changes of one voter, so Raft's safety does not depend on any time or
/// guess made here. These only keep a voter that is still alive from being removed. See decision 0044.
///
/// | the quorum has | and | step |
/// | --- | --- | --- |
/// | the node with another disk | that disk keeps fetching | `refuse` |
/// | the node with another disk | that disk is silent, the node and most other voters follow | `remove` |
/// | a vacancy for the node | fewer voters than before | `add` |
/// | anything else | | `wait` |
public struct VoterReplacement: Sendable {
    /// What the leader does about a claim.
    public enum Step: Hashable, Sendable {
        case wait
        /// Two processes run with one node ID.
        case refuse
        /// Store a vacancy for the node, then remove this voter.
        case remove(ReplicaKey)
        /// Add the node, then end its vacancy.
        case add
    }

    /// What has happened since a node began to ask.
    private struct Claim: Sendable {
        let claimant: ReplicaKey
        let epoch: RaftEpoch
        var voterFetch: Duration?
        /// How often the voter has fetched between two requests of the claimant.
        var overlapCount = 0
    }

    /// By node ID; only for IDs of voters.
    private var claims: [Int32: Claim] = [:]
    private let configuration: RaftConfiguration

    /// The last fetches of a process that has ended may arrive late, but not so often.
    private static let duplicateOverlapCount = 4

    public init(_ configuration: RaftConfiguration) { self.configuration = configuration }

    /// For how long a voter must not have fetched before its disk counts as gone.
    private var silence: Duration { max(.seconds(2), configuration.fetchTimeout * 2) }

    /// - Parameter vacancy: the number of voters before the node was removed for its new disk; nil if it was
    ///   not, or if an operator has removed it since.
    public mutating func step(
        for claimant: ReplicaKey, vacancy: Int?, _ quorum: QuorumDescription, now: Duration
    ) -> Step {
        guard let voter = quorum.voters.first(where: { $0.key.id == claimant.id }) else {
            claims[claimant.id] = nil
            return quorum.voters.count < vacancy ?? 0 ? .add : .wait
        }
        guard voter.key.directoryID != nil, voter.key != claimant else { return .wait }
        if overlaps(claimant, voter, quorum.epoch) >= Self.duplicateOverlapCount { return .refuse }
        func isRecent(_ time: Duration?) -> Bool {
            time.map { now <= $0 + configuration.checkQuorumTimeout } ?? false
        }
        let rest = quorum.voters.filter { $0.key.id != claimant.id }
        guard now >= (voter.lastFetch ?? quorum.since) + silence,
            quorum.observers.contains(where: { $0.key == claimant && isRecent($0.lastCaughtUp) }),
            rest.count(where: { isRecent($0.lastFetch) }) > rest.count / 2
        else { return .wait }
        return .remove(voter.key)
    }

    private mutating func overlaps(_ claimant: ReplicaKey, _ voter: ReplicaStatus, _ epoch: RaftEpoch) -> Int
    {
        var claim = Claim(claimant: claimant, epoch: epoch, voterFetch: voter.lastFetch)
        if let known = claims[claimant.id], known.claimant == claimant, known.epoch == epoch {
            claim.overlapCount = known.overlapCount + (known.voterFetch == voter.lastFetch ? 0 : 1)
        }
        claims[claimant.id] = claim
        return claim.overlapCount
    }
}
