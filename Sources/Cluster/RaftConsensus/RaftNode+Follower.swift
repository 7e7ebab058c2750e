/// The state of a replica's Fetch and FetchSnapshot requests, which go to the leader or to a node that may
/// know the leader. At most one request is in flight.
struct FetchAttempt: Hashable, Sendable {
    struct InFlight: Hashable, Sendable {
        let request: RequestNumber
        var deadline: Duration
        /// When the request, or the last keep-alive for it, was sent.
        var lastSent: Duration
    }

    var inFlight: InFlight?
    /// The earliest time for the next request: a backoff after an error or an unusable response.
    var notBefore: Duration
    /// Whether fetches ask the leader to respond immediately instead of waiting for records. Set when a
    /// request's connection is lost, and cleared when the leader responds. That way a live leader can respond
    /// before the connection is lost again.
    var needsPromptAnswer = false
}

/// The follower's side of replication: fetches from the leader, appends, and truncates diverging records.
extension RaftNode {
    /// When to send the next fetch, or to time out the one in flight; nil if the node cannot fetch now.
    var fetchDue: Duration? {
        guard role == .follower || role == .unattached else { return nil }
        if let inFlight = fetching.inFlight { return inFlight.deadline }
        return mayRequest && (role == .follower || !knownNodes.isEmpty) ? fetching.notBefore : nil
    }

    /// Whether a fetch may be sent now. The log must be synced, because the fetch offset tells the leader
    /// that all earlier records are durable. Also, the election state must not be in the middle of being
    /// written, because the request would have to wait for that write.
    private var mayRequest: Bool {
        if effects.hasPromiseUnderWay { return false }
        if let download { return !download.isWhole }
        return log.isSynced || ignores(.fetchFromSyncedEnd)
    }

    /// The nodes that can be asked for the leader: voters and bootstrap nodes, except this node.
    private var knownNodes: [Int32] {
        let voters = log.voters.quorum.voters.map(\.key.id)
        return (voters + configuration.bootstrapNodes.filter { !voters.contains($0) })
            .filter { $0 != replica.id }
    }

    /// Sends the next Fetch or FetchSnapshot request if one is due.
    mutating func requestIfDue() {
        if fault != nil { return }
        guard let due = fetchDue, now >= due else { return }
        if fetching.inFlight != nil {
            fetching.inFlight = nil
            if !mayRequest { return }
        }
        guard let target = requestTarget() else { return }
        let body: RaftMessage.Body
        if let download {
            body = .fetchSnapshot(
                FetchSnapshotRequest(
                    epoch: promise.epoch, replica: replica, snapshot: download.id,
                    position: download.position))
        } else {
            body = .fetch(
                FetchRequest(
                    epoch: promise.epoch, replica: replica, logEnd: log.end, highWatermark: highWatermark,
                    maximumWait: fetching.needsPromptAnswer ? .zero : configuration.fetchMaximumWait))
        }
        let request = send(body, to: target)
        fetching.inFlight = .init(
            request: request, deadline: now + withBackoff(configuration.requestTimeout), lastSent: now)
    }

    /// Reports that a part of the response to a Fetch or FetchSnapshot request has arrived, which restarts
    /// the time-outs that wait for it.
    public mutating func requestAdvanced(_ request: RaftMessage, now time: Duration) {
        guard fault == nil, var inFlight = fetching.inFlight, inFlight.request == request.request else {
            return
        }
        now = max(now, time)
        inFlight.deadline = now + withBackoff(configuration.requestTimeout)
        let isFromLeader = request.receiver == leaderID
        if isFromLeader { noteLeaderHeard() } else if !mayStand { electionDeadline = now + fetchDeadline() }
        // The leader cannot see its response arrive, and resigns unless it hears from a majority.
        if isFromLeader, now >= inFlight.lastSent + configuration.fetchTimeout / 2 {
            inFlight.lastSent = now
            let keepAlive = FetchSnapshotRequest(
                epoch: promise.epoch, replica: replica, snapshot: .keepAlive, position: 0)
            send(.fetchSnapshot(keepAlive), to: request.receiver)
        }
        fetching.inFlight = inFlight
    }

    /// The node to fetch from: the leader, or a random known node if there is no leader. If the leader does
    /// not respond, half of the requests go to a random node.
    private mutating func requestTarget() -> Int32? {
        let leader = role == .follower ? promise.leaderID : nil
        if let leader, !doubtsLeader || generator.next() % 2 == 0 { return leader }
        let nodes = knownNodes
        return nodes.isEmpty ? leader : nodes[Int(generator.next() % UInt64(nodes.count))]
    }

    /// Processes the header of a fetch response, and restarts the fetch time-out if it is valid.
    /// - Returns: true if it is the current leader's successful response to the request in flight.
    mutating func isFromLeader(_ header: AnswerHeader, _ message: RaftMessage) -> Bool {
        if fetching.inFlight?.request != message.request, !ignores(.answerOnce) { return false }
        fetching.inFlight = nil
        fetching.notBefore = now + configuration.retryBackoff
        guard learn(header), header.epoch == promise.epoch, role == .follower,
            promise.leaderID == message.sender
        else { return false }
        if header.error != nil {
            // The leader of this epoch reports that it no longer leads, so stop following it.
            if header.error == .notLeaderOrFollower, header.leaderID == nil { becomeUnattached() }
            return false
        }
        fetching.needsPromptAnswer = false
        noteLeaderHeard()
        return true
    }

    private mutating func noteLeaderHeard() {
        hasHeardFromLeader = true
        doubtsLeader = false
        leaderLoss = nil
        givenWayCount = 0
        electionDeadline = now + fetchDeadline()
    }

    mutating func handle(_ answer: FetchAnswer, _ message: RaftMessage) {
        guard isFromLeader(answer.header, message) else { return }
        if let id = answer.snapshot { return beginDownload(id) }
        if let end = answer.divergingEpoch { return truncate(after: end) }
        if case .batches(let batches) = answer.records, !batches.isEmpty {
            guard follows(batches) else { return }
            let ticket = log.append(batches)
            effects.add(.append(batches, ticket))
        } else {
            checkLostRecords(equalsLeadersLog: answer.highWatermark <= log.endOffset)
        }
        fetching.notBefore = now
        advanceHighWatermark(to: min(answer.highWatermark, log.endOffset))
    }

    /// Whether the batches continue this log: contiguous offsets, and epochs that neither decrease nor exceed
    /// the current epoch.
    private func follows(_ batches: [RaftBatch]) -> Bool {
        var end = log.end
        for batch in batches {
            if batch.baseOffset != end.offset || batch.recordCount < 1 || batch.epoch < end.epoch
                || batch.epoch > promise.epoch
            {
                return false
            }
            end = OffsetAndEpoch(offset: batch.endOffset, epoch: batch.epoch)
        }
        return true
    }

    /// Truncates this log to where it may still match the leader's log. `leaderEnd` is the diverging epoch
    /// from the Fetch response, with the offset at which that epoch ends on the leader. If the truncation
    /// would remove committed records, the node halts instead.
    private mutating func truncate(after leaderEnd: OffsetAndEpoch) {
        let own = log.endOffset(of: leaderEnd.epoch)
        let target = own.epoch == leaderEnd.epoch ? min(own.offset, leaderEnd.offset) : own.offset
        if target < highWatermark {
            return halt(.truncationBelowHighWatermark(to: target, highWatermark: highWatermark))
        }
        if target >= log.endOffset { return }
        let ticket = log.truncate(to: target, keepingVoters: ignores(.votersFollowTheLog))
        effects.add(.truncate(to: target, ticket))
        fetching.notBefore = now
    }
}
