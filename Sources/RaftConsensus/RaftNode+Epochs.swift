internal import Base

/// Which epochs a node accepts. Epochs have 31 bits and never fall, so one message with a huge epoch could
/// use up all that are left, and no election could follow it.
extension RaftEpoch {
    /// How far a request may be ahead of its receiver. A node that has missed more elections than this learns
    /// the epoch from the responses to its own requests.
    static let longestJump: Int32 = 1 << 16
    /// Responses may name any epoch up to this one, which leaves 16 million elections.
    static let highestLearned = RaftEpoch(.max - (1 << 24))
    /// No node enters a later epoch. `Int32.max` stays unused, so that it can be recognized as damage.
    static let last = RaftEpoch(.max - 1)

    /// The highest epoch that a request may bring to a node in this epoch.
    fileprivate var reach: RaftEpoch { min(RaftEpoch(rawValue.addingSaturated(Self.longestJump)), .last) }
}

extension RaftNode {
    /// Answers a request with an implausible epoch with UNKNOWN_LEADER_EPOCH, and drops such a response.
    /// - Returns: whether the message is dealt with.
    mutating func refusesEpoch(of message: RaftMessage) -> Bool {
        let highest = max(promise.epoch, promise.epoch.reach)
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
        // These never change the receiver's epoch: it refuses all but its own.
        case .fetch, .fetchSnapshot: return false
        case .voteAnswer(let answer): return answer.header.epoch > highestInResponses
        case .beginQuorumEpochAnswer(let header), .endQuorumEpochAnswer(let header):
            return header.epoch > highestInResponses
        case .fetchSnapshotAnswer(let answer): return answer.header.epoch > highestInResponses
        case .fetchAnswer(let answer):
            // The epoch of a snapshot becomes that of the log, and at the next start that of the node.
            return answer.header.epoch > highestInResponses
                || (answer.snapshot?.epoch ?? 0) > answer.header.epoch
        }
        answer(message.request, of: message.sender, body)
        return true
    }

    /// Replaces a stored epoch of `Int32.max`, which earlier releases accepted from any request.
    ///
    /// The vote that it overwrote is lost, so the node goes on far beyond the last epoch of its log, and
    /// votes for no other node there. What it promised in `Int32.max` holds, as it never returns there.
    mutating func leaveUnusableEpoch() {
        guard promise.epoch > .last, log.end.epoch < .highestLearned else { return }
        promise(QuorumPromise(epoch: log.end.epoch.reach, voted: replica))
    }
}
