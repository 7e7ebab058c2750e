internal import Base

/// The state of a node whose leader has refused a connection and has not responded since.
struct LeaderLoss: Hashable, Sendable {
    /// The number of pre-votes that this node has lost since the leader refused the connection.
    var lostPreVotes = 0

    /// The number of lost pre-votes that are retried quickly, with a backoff that doubles each time. After
    /// that the normal election time-out applies.
    static let quickAttempts = 3
}

/// Handling of requests that get no response because their connection was lost or refused. A voter reacts to
/// three kinds of failure:
///
/// - The leader's process has ended, so its address refuses connections. The voter starts a pre-vote without
///   waiting for the fetch time-out.
/// - A connection to the leader was lost. The voter soon fetches again, and asks for an immediate response.
/// - The leader is paused or cut off, so no failure is reported. The voter waits for the fetch time-out.
extension RaftNode {
    /// Reports that a request of this node will get no response. Optional: without the report, the node waits
    /// until the request times out.
    ///
    /// - Parameter isRefused: the receiver's address refused the connection, so no process listens there.
    public mutating func requestFailed(_ request: RaftMessage, isRefused: Bool, now: Duration) {
        if fault != nil { return }
        self.now = max(self.now, now)
        switch request.body {
        case .fetch(let body): fetchFailed(request, body.epoch, isRefused: isRefused)
        case .fetchSnapshot(let body): fetchFailed(request, body.epoch, isRefused: isRefused)
        case .vote(let body):
            // Count a refused connection as a refused vote, because a stopped node cannot vote. Otherwise
            // this node would notice a split vote only at the election time-out.
            guard isRefused, body.epoch == promise.epoch, body.isPreVote == (role == .prospective),
                var ballot, !ballot.granted.contains(request.receiver)
            else { break }
            ballot.refused.insert(request.receiver)
            count(ballot)
        default: break
        }
        pass(to: now)
    }

    private mutating func fetchFailed(_ request: RaftMessage, _ epoch: RaftEpoch, isRefused: Bool) {
        if fetching.inFlight?.request == request.request {
            fetching.inFlight = nil
            fetching.notBefore = now + configuration.retryBackoff
            fetching.needsPromptAnswer = true
        }
        guard isRefused, role == .follower, epoch == promise.epoch, request.receiver == promise.leaderID,
            leaderLoss == nil
        else { return }
        leaderLoss = LeaderLoss()
        hasHeardFromLeader = false
        // The leader may be alive but unreachable from here, or have a new address: ask other nodes too.
        doubtsLeader = true
        if mayStand { electionDeadline = min(electionDeadline, now + turnAfterLoss()) }
    }

    /// How long this voter waits before it starts a pre-vote, after the leader has failed. All voters notice
    /// the failure at almost the same time, so they start in the order of their IDs to avoid a split vote.
    private func turnAfterLoss() -> Duration {
        let others = log.voters.quorum.voters.filter { $0.key.id != promise.leaderID }
        let place = others.firstIndex { $0.matches(replica) } ?? others.count
        return configuration.turnAfterLoss * place
    }

    /// How long to wait before the next pre-vote after losing one. If the leader refuses connections, the
    /// first few waits are short, because the other voters may notice the failure a moment later. Further
    /// waits last a full election time-out, because the other voters can probably still reach the leader.
    mutating func preVoteBackoff() -> Duration {
        guard var loss = leaderLoss, loss.lostPreVotes < LeaderLoss.quickAttempts else {
            return electionDelay()
        }
        loss.lostPreVotes += 1
        leaderLoss = loss
        return random(below: configuration.turnAfterLoss * (1 << loss.lostPreVotes))
    }
}
