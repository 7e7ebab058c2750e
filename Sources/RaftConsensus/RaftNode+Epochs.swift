internal import Base

/// Limits on the epochs that a node accepts. Epochs have 31 bits and never decrease, so one message with a
/// huge epoch could exhaust them and make further elections impossible.
extension RaftEpoch {
    /// The most by which a request's epoch may exceed the receiver's. A node that has missed more elections
    /// than this learns the epoch from the responses to its own requests.
    static let longestJump: Int32 = 1 << 16
    /// The highest epoch that a node accepts from any response. It leaves room for 16 million elections.
    static let highestLearned = RaftEpoch(.max - (1 << 24))
    /// The highest epoch that a node enters. `Int32.max` stays unused, so that it can be recognized as
    /// damage.
    static let last = RaftEpoch(.max - 1)

    /// The highest epoch that a node in this epoch accepts in a request.
    fileprivate var reach: RaftEpoch { min(RaftEpoch(rawValue.addingSaturated(Self.longestJump)), .last) }
}

extension RaftNode {
    /// Rejects a message whose epoch is implausibly high: a request gets UNKNOWN_LEADER_EPOCH, and a response
    /// is dropped.
    /// - Returns: true if the message was rejected and must not be processed.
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
        // Fetches never change the receiver's epoch: the receiver refuses every epoch but its own.
        case .fetch, .fetchSnapshot: return false
        case .voteAnswer(let answer): return answer.header.epoch > highestInResponses
        case .beginQuorumEpochAnswer(let header), .endQuorumEpochAnswer(let header):
            return header.epoch > highestInResponses
        case .fetchSnapshotAnswer(let answer): return answer.header.epoch > highestInResponses
        case .fetchAnswer(let answer):
            // Check the snapshot's epoch too: it becomes the log's epoch, and after a restart the node's.
            return answer.header.epoch > highestInResponses
                || (answer.snapshot?.epoch ?? 0) > answer.header.epoch
        }
        answer(message.request, of: message.sender, body)
        return true
    }

    /// Replaces a stored epoch of `Int32.max`, which earlier releases accepted from any request.
    ///
    /// The node's real epoch and vote were overwritten, so it moves to an epoch far above the last one in its
    /// log, and votes for itself there. It never returns to `Int32.max`, so it cannot vote twice in that
    /// epoch.
    mutating func leaveUnusableEpoch() {
        guard promise.epoch > .last, log.end.epoch < .highestLearned else { return }
        promise(QuorumPromise(epoch: log.end.epoch.reach, voted: replica))
    }
}
