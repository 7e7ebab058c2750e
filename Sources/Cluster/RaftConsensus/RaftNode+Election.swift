/// Leader election: requesting, granting and counting votes, and the messages that begin and end an epoch.
extension RaftNode {
    mutating func askForVotes(isPreVote: Bool) {
        for voter in log.voters.quorum.voters where voter.key.id != replica.id {
            let request = VoteRequest(
                epoch: promise.epoch, candidate: replica, voter: voter.key, logEnd: log.end,
                isPreVote: isPreVote)
            send(.vote(request), to: voter.key.id)
        }
    }

    mutating func handle(_ request: VoteRequest, _ message: RaftMessage) {
        func reply(_ node: inout RaftNode, granted: Bool, _ error: RaftError? = nil) {
            let answer = VoteAnswer(
                header: node.header(error), isGranted: granted, isPreVote: request.isPreVote)
            node.answer(message.request, of: message.sender, .voteAnswer(answer))
        }
        if let directory = request.voter.directoryID, directory != replica.directoryID,
            !ignores(.diskIdentity)
        {
            return reply(&self, granted: false, .invalidVoterKey)
        }
        if request.epoch < promise.epoch { return reply(&self, granted: false, .fencedLeaderEpoch) }
        if request.epoch > promise.epoch { becomeUnattached(epoch: request.epoch) }
        let isUpToDate =
            isComplete(request.logEnd) && !isObsolete(request.logEnd, in: request.epoch)
            || ignores(.upToDateCandidate)
        if request.isPreVote {
            let grants = isUpToDate && wouldVote
            reply(&self, granted: grants)
            if grants { giveWay(to: request) }
            return
        }
        let grants = isUpToDate && canVote(for: request.candidate)
        if grants {
            var kept = promise
            kept.voted = request.candidate
            promise(kept)
            // Restart the election timer, to give the candidate time to win.
            if role == .unattached { electionDeadline = now + electionDelay() }
        }
        reply(&self, granted: grants)
    }

    /// Ends or postpones this node's pre-vote for a rival with a longer log, or an equal log and a lower ID.
    /// Over a distance their requests cross, so both would win their pre-votes and then split the vote.
    private mutating func giveWay(to rival: VoteRequest) {
        guard rival.logEnd != log.end || rival.candidate.id < replica.id, promise.leaderID != nil,
            givenWayCount < Self.maximumGivenWayCount
        else { return }
        givenWayCount += 1
        let delay = withBackoff(configuration.electionTimeout)
        if role == .prospective {
            loseProspects(after: delay)
        } else {
            electionDeadline = max(electionDeadline, now + delay)
        }
    }

    /// A rival's first pre-vote may time out while it connects. One that receives nothing asks forever.
    private static let maximumGivenWayCount = 2

    /// Whether this node would grant a pre-vote: not while it is the leader or in contact with the leader.
    private var wouldVote: Bool {
        switch role {
        case .leader: false
        case .follower: !hasHeardFromLeader
        case .unattached, .prospective, .candidate, .resigned: true
        }
    }

    /// Whether this node may vote for `candidate`: it has neither a vote nor a leader in this epoch, or has
    /// already voted for the same candidate.
    private func canVote(for candidate: ReplicaKey) -> Bool {
        if ignores(.oneVotePerEpoch) { return role != .leader }
        if let voted = promise.voted { return voted == candidate && role != .leader }
        return promise.leaderID == nil
    }

    mutating func handle(_ answer: VoteAnswer, _ message: RaftMessage) {
        // This node started its pre-vote because the leader stopped responding. Another voter's response may
        // still name that leader, which does not show that the leader is alive. Do not follow the leader
        // again because of such a response: that would discard the pre-votes received so far.
        let isHearsay =
            role == .prospective && answer.header.epoch == promise.epoch
            && answer.header.leaderID == promise.leaderID && message.sender != promise.leaderID
        let isOfThisEpoch = isHearsay || (learn(answer.header) && answer.header.epoch == promise.epoch)
        guard fault == nil, isOfThisEpoch || ignores(.voteOfItsEpoch), var ballot,
            log.voters.quorum.voter(message.sender) != nil,
            (role == .prospective) == answer.isPreVote
        else { return }
        // A voter that refuses an empty log has records or a leader, so the cluster is not a new one.
        if role == .prospective, isFounding, !answer.isGranted { return loseProspects() }
        if answer.isGranted {
            ballot.granted.insert(message.sender)
            ballot.refused.remove(message.sender)
        } else if !ballot.granted.contains(message.sender) {
            ballot.refused.insert(message.sender)
        }
        count(ballot)
    }

    /// Counts the votes so far: advances to candidate or leader with a majority, backs off if the vote is
    /// lost.
    mutating func count(_ ballot: Ballot) {
        let wasBlocked = self.ballot.map { log.voters.quorum.isBlocked(by: $0.refused) } ?? false
        self.ballot = ballot
        if log.voters.quorum.isMajority(ballot.granted) {
            if awaitsAllVoters(ballot) { return }
            if role == .prospective { becomeCandidate() } else { becomeLeader() }
        } else if log.voters.quorum.isBlocked(by: ballot.refused), !wasBlocked {
            if role == .prospective {
                loseProspects()
            } else {
                electionDeadline = min(electionDeadline, now + random(below: configuration.electionBackoff))
            }
        }
    }

    /// Handles a pre-vote that was lost or has timed out. The node follows its previous leader again, or has
    /// no leader if there was none. It starts another pre-vote at its next election time-out.
    mutating func loseProspects(after delay: Duration? = nil) {
        if let leader = promise.leaderID, leader != replica.id {
            becomeFollower(of: leader, epoch: promise.epoch, after: delay ?? preVoteBackoff())
            doubtsLeader = true
        } else {
            becomeUnattached(after: delay)
        }
    }

    /// Handles BeginQuorumEpoch: follows the announced leader, unless the epoch or the voter key is wrong.
    mutating func handle(_ request: BeginQuorumEpochRequest, _ message: RaftMessage) {
        func reply(_ node: inout RaftNode, _ error: RaftError? = nil) {
            node.answer(message.request, of: message.sender, .beginQuorumEpochAnswer(node.header(error)))
        }
        if request.epoch < promise.epoch { return reply(&self, .fencedLeaderEpoch) }
        if let directory = request.voter.directoryID, directory != replica.directoryID {
            return reply(&self, .invalidVoterKey)
        }
        learn(AnswerHeader(epoch: request.epoch, leaderID: request.leaderID))
        if fault == nil { reply(&self) }
    }

    /// Handles EndQuorumEpoch from a resigning leader. The first preferred successor starts an election at
    /// once, and each of the others one `electionBackoff` later than the one before.
    mutating func handle(_ request: EndQuorumEpochRequest, _ message: RaftMessage) {
        defer {
            let error: RaftError? = request.epoch < promise.epoch ? .fencedLeaderEpoch : nil
            answer(message.request, of: message.sender, .endQuorumEpochAnswer(header(error)))
        }
        if request.epoch < promise.epoch { return }
        if request.epoch == promise.epoch {
            guard role == .follower || role == .unattached else { return }
            if let known = promise.leaderID, known != request.leaderID { return }
        }
        let place = request.preferredSuccessors.firstIndex { Voter(key: $0).matches(replica) }
        let delay = place.map { configuration.electionBackoff * $0 }
        becomeUnattached(epoch: request.epoch, after: delay)
    }
}
