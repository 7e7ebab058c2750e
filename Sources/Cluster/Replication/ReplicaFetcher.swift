internal import Base
internal import LogStorage
internal import RecordFormat

/// Fetches from one leader for all partitions of a lane that follow it (KIP-227, KIP-595). Decides what is
/// asked and when; sends nothing itself.
///
/// | a partition is | and then |
/// | --- | --- |
/// | noted: it has something to tell | asked for with the next poll, or at once while a poll waits |
/// | part of the session | answered when it changes on the leader |
/// | on a stream, while it is in sync and has had records | noted again when it leaves the stream |
/// | delayed, while it is throttled | noted again when the throttle allows more |
/// | delayed, after an error | noted again after `replica.fetch.backoff.ms`, or when the metadata change |
///
/// At most one poll and one immediate request are under way. Partitions that have joined while a poll waits
/// are asked for again and again until it ends, as nothing else would bring their new records.
final class ReplicaFetcher {
    /// Node ID of the leader.
    let leader: Int32
    let context: ReplicaContext
    let streams: LeaderStreams
    private var replicas = PartitionTable<FollowerReplica>()
    /// Replicas that may have changed since the last poll, some of which may have left.
    private var noted: [FollowerReplica] = []
    private var delayed = PartitionTable<FollowerReplica>()
    private var forgotten: [ReplicaFetchRequest.ForgottenPartition] = []
    private var session = Session()
    private var poll = Attempt()
    private var immediate = Attempt()
    /// While the poll that waits does not ask for all partitions: when the others are asked for again.
    private var catchUpTime: Duration?
    private static let catchUpInterval: Duration = .milliseconds(5)
    /// Set while the immediate request asks for records. The next poll would get the same ones, so it waits
    /// for the answer, but only until this time.
    private var pollWaitEnd: Duration?
    /// Until when the next poll waits for queued appends to be written.
    private var diskWaitEnd: Duration?
    /// A little more than the longest pause with which the kernel throttles a write.
    private static let longestDiskWait = Duration.milliseconds(250)
    private static let longestPollWait: Duration = .seconds(1)

    /// The leader remembers what a session asks for; its epoch counts the requests.
    private struct Session {
        var id: Int32 = 0
        var epoch: Int32 = 0

        mutating func advance(_ answeredID: Int32) {
            id = answeredID
            epoch = answeredID == 0 ? 0 : SerialNumber.next(after: epoch)
        }
    }

    /// Requests of one kind.
    private struct Attempt {
        /// Of the one under way.
        var number: UInt64?
        /// After a failure: none is sent before.
        private(set) var retryTime: Duration?
        /// In a row.
        private var failureCount = 0

        /// Whether a request may be sent now. A pause that is over is forgotten.
        mutating func isDue(_ now: Duration) -> Bool {
            if let retryTime, retryTime <= now { self.retryTime = nil }
            return number == nil && retryTime == nil
        }

        /// - Returns: false for a request that is not under way.
        mutating func finish(_ request: ReplicaFetchRequest) -> Bool {
            guard number == request.number else { return false }
            number = nil
            retryTime = nil
            return true
        }

        mutating func noteAnswer() { failureCount = 0 }

        mutating func noteFailure(_ settings: ReplicationSettings, _ now: Duration) {
            retryTime = now + settings.fetchBackoff(after: failureCount)
            failureCount += 1
        }
    }

    init(leader: Int32, context: ReplicaContext) {
        self.leader = leader
        self.context = context
        streams = LeaderStreams(to: leader, context)
    }

    deinit { for replica in replicas.values { (replica.fetcher, replica.stream) = (nil, nil) } }

    var isEmpty: Bool { replicas.isEmpty }

    // MARK: Partitions

    func add(_ replica: FollowerReplica) {
        replicas[replica.partition] = replica
        replica.fetcher = self
        replica.fetchState = FetchState()
        if replica.waitsForRepair { delay(replica, until: .zero) }
        note(replica)
    }

    func remove(_ replica: FollowerReplica) {
        guard replicas[replica.partition] === replica else { return }
        replicas[replica.partition] = nil
        forget(replica)
        if replica.fetchState.retryTime != nil { delayed[replica.partition] = nil }
        replica.fetcher = nil
        context.hasEffects = true
    }

    /// What failed may go well now: the partition's metadata has changed, or enough time has passed.
    func revive(_ replica: FollowerReplica) {
        // A log directory that failed is out of use until the next start.
        if replica.log.directory.failure != nil || replica.waitsForRepair { return }
        if replica.fetchState.retryTime != nil {
            replica.fetchState.retryTime = nil
            delayed[replica.partition] = nil
        }
        note(replica)
    }

    /// Something about the replica has changed that the leader may have to know.
    func note(_ replica: FollowerReplica) {
        if let stream = replica.stream { return stream.note(replica) }
        context.hasEffects = true
        if replica.fetchState.isNoted || replica.fetchState.retryTime != nil { return }
        replica.fetchState.isNoted = true
        noted.append(replica)
    }

    private func forget(_ replica: FollowerReplica) {
        replica.leaveStream()
        if let known = replica.fetchState.session {
            forgotten.append(.init(partition: known.partition, topicID: known.topicID))
        }
        replica.fetchState.session = nil
        replica.fetchState.told = nil
    }

    func delay(_ replica: FollowerReplica, _ now: Duration) {
        let failureCount = replica.fetchState.failureCount
        delay(replica, until: now + context.settings.fetchBackoff(after: failureCount))
        replica.fetchState.failureCount += 1
    }

    func delay(_ replica: FollowerReplica, until time: Duration, isThrottled: Bool = false) {
        forget(replica)
        if replica.fetchState.retryTime == nil { delayed[replica.partition] = replica }
        replica.fetchState.retryTime = time
        replica.fetchState.isThrottled = isThrottled
    }

    /// Leaves throttled replicas out of the next requests while their rate is exceeded. What the poll that is
    /// under way brings of them is still taken.
    private func obey(
        _ throttle: ReplicationThrottle, _ now: Duration, where applies: (FollowerReplica) -> Bool
    ) {
        guard let pause = throttle.pause(now: now) else { return }
        for replica in replicas.values
        where applies(replica) && isActive(replica) && replica.obeysThrottles(nodeID: context.nodeID)
            && (poll.number == nil || replica.fetchState.session == nil)
        {
            delay(replica, until: now + pause, isThrottled: true)
        }
    }

    // MARK: Requests

    /// When a pause ends, so that there may be something to send.
    var nextTime: Duration? {
        var next = poll.retryTime
        if let time = immediate.retryTime { next = min(next ?? time, time) }
        if let time = catchUpTime, poll.number != nil, immediate.number == nil {
            next = min(next ?? time, time)
        }
        if let time = pollWaitEnd, poll.number == nil { next = min(next ?? time, time) }
        if let time = diskWaitEnd { next = min(next ?? time, time) }
        if let time = streams.nextTime { next = min(next ?? time, time) }
        for replica in delayed.values where replica.canFetch {
            if let time = replica.fetchState.retryTime { next = min(next ?? time, time) }
        }
        return next
    }

    private func isDue(_ replica: FollowerReplica, _ now: Duration) -> Bool {
        replica.fetchState.retryTime ?? now <= now && replica.canFetch
    }

    func takeRequests(_ now: Duration, into effects: inout ReplicaEffects) {
        // First, because the partitions of a stream that times out have to be fetched.
        streams.takeSteps(now, into: &effects)
        if !delayed.isEmpty {
            for replica in delayed.values where isDue(replica, now) { revive(replica) }
        }
        if context.mayThrottle {
            obey(context.throttles.follower, now) { $0.assignment.isThrottledAsFollower }
        }
        if context.hasBalancerCopies { obey(context.throttles.copies, now) { $0.assignment.isBalancerCopy } }
        if pollWaitEnd ?? now <= now { pollWaitEnd = nil }
        leaveOutUnwritten(now)
        // An offset is told once the records before it are written; the log reports that.
        if poll.isDue(now), pollWaitEnd == nil, !noted.contains(where: { isActive($0) && !$0.isWritten }) {
            if !noted.isEmpty { joinStreams(now, &effects) }
            if let request = makePoll() { effects.fetches.append(request) }
        }
        // A leader that does not answer polls is not asked in another way.
        if immediate.isDue(now), poll.number != nil, let request = makeImmediate(now) {
            effects.fetches.append(request)
        }
    }

    /// Pauses the replicas whose writes hold a poll back for too long, so that those on other disks go on.
    private func leaveOutUnwritten(_ now: Duration) {
        guard poll.isDue(now), noted.contains(where: { isActive($0) && !$0.isWritten }) else {
            diskWaitEnd = nil
            return
        }
        guard let end = diskWaitEnd else {
            diskWaitEnd = now + Self.longestDiskWait
            return
        }
        guard end <= now else { return }
        diskWaitEnd = nil
        for replica in noted where isActive(replica) && !replica.isWritten { delay(replica, until: now) }
    }

    /// Moves partitions from the session to streams. No poll is under way, so no record comes twice.
    private func joinStreams(_ now: Duration, _ effects: inout ReplicaEffects) {
        for replica in noted where isActive(replica) {
            guard let stream = streams.stream(for: replica, now) else { continue }
            forget(replica)
            stream.add(replica)
        }
        streams.takeSteps(now, into: &effects)
    }

    private func makePoll() -> ReplicaFetchRequest? {
        defer {
            for replica in noted where replica.fetcher === self { replica.fetchState.isNoted = false }
            noted.removeAll(keepingCapacity: true)
        }
        if replicas.count == delayed.count + streams.partitionCount {
            // The leader forgets a session that is not used. One for streamed partitions is kept, or each
            // return from a stream would leave another behind.
            if replicas.count == delayed.count { endSession(isReplaced: !replicas.isEmpty) }
            return nil
        }
        var partitions: [ReplicaFetchPartition] = []
        if session.epoch == 0 {
            forgotten = []
            partitions.reserveCapacity(replicas.count)
            for replica in replicas.values where isActive(replica) {
                partitions.append(replica.fetchState.ask(replica))
            }
        } else {
            partitions.reserveCapacity(noted.count)
            for replica in noted
            where isActive(replica)
                && replica.fetchState.hasChanges(of: replica, since: replica.fetchState.session)
            {
                partitions.append(replica.fetchState.ask(replica))
            }
            forgotten.removeAll { old in replicas[old.partition]?.fetchState.session?.topicID == old.topicID }
        }
        catchUpTime = nil
        let number = context.nextNumber()
        poll.number = number
        defer { forgotten = [] }
        return ReplicaFetchRequest(
            kind: .poll, leader: leader, number: number, sessionID: session.id, sessionEpoch: session.epoch,
            partitions: partitions, forgotten: forgotten)
    }

    /// What the leader should not wait for until the poll ends.
    private func makeImmediate(_ now: Duration) -> ReplicaFetchRequest? {
        let catchesUp = catchUpTime.map { $0 <= now } ?? false
        var hasJoined = false
        var partitions: [ReplicaFetchPartition] = []
        for replica in noted where isActive(replica) && replica.isWritten {
            let isNew = replica.fetchState.session == nil
            hasJoined = hasJoined || isNew
            if isNew && catchesUp
                || replica.fetchState.hasChanges(of: replica, since: replica.fetchState.told)
            {
                partitions.append(replica.fetchState.tell(replica))
            }
        }
        if !hasJoined {
            catchUpTime = nil
        } else if catchUpTime == nil || catchesUp {
            catchUpTime = now + Self.catchUpInterval
        }
        if partitions.isEmpty { return nil }
        let number = context.nextNumber()
        immediate.number = number
        if partitions.contains(where: \.wantsRecords) { pollWaitEnd = now + Self.longestPollWait }
        return ReplicaFetchRequest(
            kind: .immediate, leader: leader, number: number, sessionID: 0, sessionEpoch: -1,
            partitions: partitions, forgotten: [])
    }

    private func isActive(_ replica: FollowerReplica) -> Bool {
        replica.fetcher === self && replica.fetchState.retryTime == nil && replica.stream == nil
    }

    /// - Parameter isReplaced: the next poll names the session, so that the leader removes it. A poll on a
    ///   new connection must name none, or the connection would not move to the lane of its partitions.
    private func endSession(isReplaced: Bool = false) {
        session = Session(id: isReplaced ? session.id : 0)
        forgotten = []
        for replica in replicas.values { replica.fetchState.session = nil }
    }

    // MARK: Answers

    /// No answer will come.
    func fail(_ request: ReplicaFetchRequest, _ now: Duration) {
        guard finish(request) else { return }
        noteFailure(of: request, now)
        beginAnew(after: request)
    }

    private func noteFailure(of request: ReplicaFetchRequest, _ now: Duration) {
        switch request.kind {
        case .poll: poll.noteFailure(context.settings, now)
        case .immediate: immediate.noteFailure(context.settings, now)
        }
    }

    private func finish(_ request: ReplicaFetchRequest) -> Bool {
        context.hasEffects = true
        if request.number == immediate.number { pollWaitEnd = nil }
        return request.kind == .poll ? poll.finish(request) : immediate.finish(request)
    }

    /// It is not known what the leader has heard.
    private func beginAnew(after request: ReplicaFetchRequest) {
        if request.kind == .poll { endSession() }
        for asked in request.partitions { replicas[asked.partition]?.fetchState.told = nil }
        for replica in replicas.values { note(replica) }
    }

    func handleResponse(_ response: ReplicaFetchResponse, to request: ReplicaFetchRequest, _ now: Duration) {
        guard finish(request) else { return }
        if response.isSessionLost {
            beginAnew(after: request)
            // Where not even a new session can begin, something else is wrong.
            if request.sessionEpoch <= 0 { noteFailure(of: request, now) }
            return
        }
        if request.kind == .poll { poll.noteAnswer() } else { immediate.noteAnswer() }
        if request.kind == .poll { session.advance(response.sessionID) }
        streams.isOffered = response.offersStreams
        var next = 0
        for fetched in response.partitions {
            guard let replica = replicas[fetched.partition] else { continue }
            if request.kind == .poll {
                if let asked = replica.fetchState.session {
                    handleFetchedPartition(fetched, asked, replica, now)
                }
                continue
            }
            // Usually in the order in which they were asked for.
            if next >= request.partitions.count || request.partitions[next].partition != fetched.partition {
                next = request.partitions.firstIndex { $0.partition == fetched.partition } ?? Int.max - 1
            }
            if next < request.partitions.count {
                handleFetchedPartition(fetched, request.partitions[next], replica, now)
            }
            next += 1
        }
    }
}
