internal import Base

/// Limits on the epochs that a node accepts. Epochs have 31 bits and never decrease, so one message with a
/// huge epoch could exhaust them and make further elections impossible.
extension RaftEpoch {
    /// How far the epoch in a request may be ahead of the receiver's epoch. A request that is further ahead
    /// is refused. A node that is really so far behind learns the current epoch from responses to its own
    /// requests.
    static let longestJump: Int32 = 1 << 16
    /// Epochs up to this one are accepted from a response, however far they are ahead of the node's own
    /// epoch. The limit leaves room for 16 million more elections.
    static let highestLearned = RaftEpoch(.max - (1 << 24))
    /// The highest epoch that a node may enter. `Int32.max` is never used, so a stored epoch with that value
    /// is known to be invalid.
    static let last = RaftEpoch(.max - 1)

    /// The highest epoch that a node in this epoch accepts in a request.
    fileprivate var reach: RaftEpoch { min(RaftEpoch(rawValue.addingSaturated(Self.longestJump)), .last) }
}

extension RaftNode {
    /// Rejects a message whose epoch is implausibly high: a request gets UNKNOWN_LEADER_EPOCH, and a response
    /// is dropped.
    /// - Returns: true if the message was rejected and must not be processed.
    mutating func refusesEpoch(of message: RaftMessage) -> Bool {
        let isNear = promise.epoch.isNearRecovery(of: log.end.epoch) && promise.epoch < .last
        let highest = max(promise.epoch, isNear ? promise.epoch.next : promise.epoch.reach)
        let highestInResponses = max(highest, .highestLearned)
        let refusal = header(.unknownLeaderEpoch)
        let body: RaftMessage.Body
        switch message.body {
        case .vote(let request):
            guard request.epoch > highest else { return false }
            body = .voteAnswer(VoteAnswer(header: refusal, isGranted: false, isPreVote: request.isPreVote))
        case .beginQuorumEpoch(let request):
            guard request.epoch > highest else { return false }
            body = .beginQuorumEpochAnswer(refusal)
        case .endQuorumEpoch(let request):
            guard request.epoch > highest else { return false }
            body = .endQuorumEpochAnswer(refusal)
        // Fetch requests need no check here, because a node never adopts the epoch of a fetch request.
        case .fetch, .fetchSnapshot: return false
        case .voteAnswer(let answer): return answer.header.epoch > highestInResponses
        case .beginQuorumEpochAnswer(let header), .endQuorumEpochAnswer(let header):
            return header.epoch > highestInResponses
        case .fetchSnapshotAnswer(let answer): return answer.header.epoch > highestInResponses
        case .fetchAnswer(let answer):
            // Also check the epoch of an offered snapshot. Installing the snapshot would make that the log's
            // last epoch, and the node would adopt it at its next restart.
            return answer.header.epoch > highestInResponses
                || (answer.snapshot?.epoch ?? 0) > answer.header.epoch
        }
        answer(message.request, of: message.sender, body)
        return true
    }

    /// Recovers from a stored epoch of `Int32.max`, after which no election is possible. Earlier releases
    /// adopted that epoch from any request that carried it.
    ///
    /// Adopting it overwrote the node's real epoch and vote, so the node no longer knows in which epochs it
    /// has voted. To avoid a second vote, it moves to an epoch far above the last one in its log, and votes
    /// for itself in that new epoch.
    mutating func leaveUnusableEpoch() {
        guard promise.epoch > .last, log.end.epoch < .highestLearned else { return }
        promise(QuorumPromise(epoch: log.end.epoch.reach, voted: replica))
    }
}
