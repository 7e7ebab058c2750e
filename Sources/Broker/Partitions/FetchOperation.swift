internal import Base
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Settings
internal import SystemIO
internal import Transport

/// A fetch request: read on the lanes that own its partitions, parked while there is too little, answered
/// once. On the connection's lane.
///
/// | state | what happens next |
/// | --- | --- |
/// | reading | all lanes have read: answered, or waiting |
/// | waiting | a partition has more, or time is up: reading |
/// | idle | time was up, but a follower would hear nothing: waits on, until the same happens |
/// | answered | nothing |
final class FetchOperation: TimerHandler, TicketHolder, @unchecked Sendable {
    // @unchecked: carried through other lanes, touched on the connection's.

    private enum State { case reading, waiting, idle, answered }

    let context: RequestContext
    /// Nil without one.
    private let session: FetchSession?
    /// Only what changed is told.
    private let isIncremental: Bool
    let terms: FetchTerms
    private let waitMilliseconds: Int64
    /// In a session: its active partitions, in the same order.
    private var items: [FetchItem] = []
    private var groups: [FetchGroup] = []
    /// Those of other lanes that partitions may hold.
    private var awaitedGroups: [FetchGroup] = []
    private var pendingGroupCount = 0
    /// Of the lanes that have read.
    private var yield = FetchYield()
    private var state = State.reading
    private var timer: TimerID?
    private var isTimeUp: Bool
    /// Reads again when the throttle allows more.
    private var throttleTimer: TimerID?
    /// The connection knows that this waits.
    private var isHeld = false
    /// A partition had news while the lanes were reading.
    private var isWoken = false
    /// A fetch is idle once at most.
    private var hasBeenIdle = false
    /// Whether the lanes have been asked to read.
    private(set) var hasRead = false
    /// When it began to wait.
    private var waitStart: UInt64?

    /// - Parameter isIncremental: false for the first fetch of a session, and without one.
    init(
        _ context: RequestContext, _ terms: FetchTerms, waitMilliseconds: Int64, session: FetchSession?,
        isIncremental: Bool
    ) {
        self.context = context
        self.terms = terms
        self.waitMilliseconds = waitMilliseconds
        self.session = session
        self.isIncremental = isIncremental
        isTimeUp = waitMilliseconds <= 0
    }

    /// - Parameter parts: what to read without a session.
    func start(_ parts: [FetchPart]) {
        if let session {
            session.begin(self)
            followSession()
        } else {
            let readable = terms.readable(parts.map(\.topic), context)
            items.reserveCapacity(parts.count)
            for part in parts { add(FetchItem(part, readable: readable), of: parts.count) }
        }
        if session?.count ?? parts.count == 0 { isTimeUp = true }
        if !isTimeUp {
            let lane = context.core.lane
            timer = lane.schedule(at: lane.moment(afterMilliseconds: waitMilliseconds), self)
        }
        read()
    }

    /// - Parameter count: of all partitions that are known so far.
    private func add(_ item: FetchItem, of count: Int) {
        items.append(item)
        if item.isRefused {
            isTimeUp = true
            return
        }
        let lanes = context.broker.siblings
        let owner = lanes.owner(of: item.part.topicPartition)
        if let group = groups.first(where: { $0.owner === owner }) { return group.add(item) }
        let share = count / lanes.placement.laneCount + 1
        groups.append(FetchGroup(item, operation: self, owner: owner, expecting: share))
    }

    /// Adds the partitions that have become active in the session. Before each read, which takes in all
    /// news until then.
    private func followSession() {
        guard let session, session.fetch === self else { return }
        let active = session.active
        for part in active { part.hasNews = false }
        let added = active[items.count...]
        if added.isEmpty { return }
        let readable = terms.readable(added.map(\.part.topic), context)
        if items.isEmpty { items.reserveCapacity(active.count) }
        for part in added { add(FetchItem(part.part, of: part, readable: readable), of: active.count) }
    }

    // MARK: Reading

    private func read() {
        if hasRead { followSession() }
        hasRead = true
        leaveIdle()
        state = .reading
        isWoken = false
        let mayWait = !isTimeUp || mayOutlastTime
        pendingGroupCount = groups.count + 1
        yield = FetchYield()
        for group in groups where group.owner !== context.broker {
            let isSent = group.owner.core.lane.submit(from: context.core.lane, mayVisit: true) { [self] in
                let began = group.owner.quotas.beginWork()
                let found = group.read(mayWait: mayWait)
                group.owner.quotas.endWork(began, context.caller)
                let waits = group.isWaiting
                _ = context.core.lane.submit(from: group.owner.core.lane, mayVisit: true) { [self] in
                    if waits { awaitedGroups.append(group) }
                    finishReading(found)
                }
            }
            if !isSent { finishReading(group.refuse()) }
        }
        for group in groups where group.owner === context.broker {
            finishReading(group.read(mayWait: mayWait))
        }
        finishReading(FetchYield())
    }

    private func finishReading(_ found: FetchYield) {
        yield.add(found)
        pendingGroupCount -= 1
        if pendingGroupCount > 0 || state == .answered { return }
        if context.connection.isClosed { return end() }
        if yield.isUrgent || isTimeUp || yield.byteCount >= terms.minimumByteCount {
            if mayIdle { beginIdling() } else { answer() }
            return
        }
        state = .waiting
        if !isHeld {
            isHeld = true
            waitStart = context.core.lane.now
            context.ticket.hold(self, byteCount: items.count * Self.partByteCount)
        }
        if isWoken { context.broker.noteWoken(self) }
        waitForThrottle()
    }

    // MARK: Idle followers

    // Where nothing is written, fetches of followers would be answered and sent again all the time for
    // nothing.

    private var mayOutlastTime: Bool { isHeld && !hasBeenIdle && terms.replica != nil }

    /// Whether time is up for a follower in sync that has everything and knows it.
    private var mayIdle: Bool {
        isIncremental && mayOutlastTime && !isWoken && !yield.isUrgent
            && items.allSatisfy { $0.answer.isComplete && $0.sessionPart?.knows($0.answer) == true }
    }

    private func beginIdling() {
        state = .idle
        hasBeenIdle = true
        let lane = context.core.lane
        timer = lane.schedule(at: lane.moment(afterMilliseconds: idleMilliseconds), self)
        context.broker.idleFetches.append(self)
    }

    private func leaveIdle() {
        if state == .idle { context.broker.idleFetches.removeAll { $0 === self } }
    }

    /// A follower gives up a fetch after `replica.socket.timeout.ms` beyond the time that it may wait.
    private var idleMilliseconds: Int64 {
        let patience = Int64(context.core.settings[BrokerSettings.replicaSocketMilliseconds])
        return min(waitMilliseconds * Self.idleFactor, patience / 3)
    }

    /// Times as long as a fetch may wait where something has happened.
    private static let idleFactor: Int64 = 20

    /// Answers the fetch of a follower that has more to ask for: its next one asks for all.
    func endIdling(of nodeID: Int32) {
        if state == .idle && terms.replica?.nodeID == nodeID { answer() }
    }

    /// Partitions that a follower gets no records of, because of the throttle, do not wake the fetch.
    private func waitForThrottle() {
        guard throttleTimer == nil, terms.replica != nil,
            let pause = items.lazy.compactMap(\.answer.throttlePause).min()
        else { return }
        let milliseconds = pause.wholeMilliseconds + 1
        throttleTimer = context.core.lane.schedule(afterMilliseconds: milliseconds) { [weak self] in
            self?.throttleTimer = nil
            self?.wake()
        }
    }

    /// About what a partition takes of memory while a fetch waits for it.
    private static let partByteCount = 256

    /// Nobody waits any more, whatever time the client had given itself.
    func connectionEnded() {
        // What the lanes are reading comes back to a connection that is closed.
        if state == .waiting || state == .idle { end() }
    }

    /// A partition may have more to read.
    func wake() {
        if isWoken || state == .answered { return }
        isWoken = true
        // While the lanes read, the news may be in what they find or not: they are asked again if it is not
        // enough.
        if state == .waiting || state == .idle { context.broker.noteWoken(self) }
    }

    /// The session tells this fetch of no more news: it has a later one, or is gone.
    func expire() {
        isTimeUp = true
        hasBeenIdle = true
        wake()
    }

    func readAgain() {
        guard state == .waiting || state == .idle else { return }
        let began = context.broker.quotas.beginWork()
        read()
        context.broker.quotas.endWork(began, context.caller)
    }

    func timerFired(_ tag: UInt64) {
        timer = nil
        isTimeUp = true
        switch state {
        // A follower that had everything has been woken by any record since.
        case .waiting where mayIdle: beginIdling()
        case .waiting: read()
        case .idle: answer()
        case .reading, .answered: break
        }
    }

    // MARK: The answer

    private func end() {
        leaveIdle()
        state = .answered
        session?.end(self)
        if let timer { context.core.lane.cancel(timer) }
        timer = nil
        if let throttleTimer { context.core.lane.cancel(throttleTimer) }
        throttleTimer = nil
        for group in groups where group.owner === context.broker { group.finish() }
        for group in awaitedGroups { group.owner.perform(from: context.broker) { _ in group.finish() } }
        groups = []
        awaitedGroups = []
    }

    private func answer() {
        let isCurrent = session?.fetch === self
        end()
        if yield.byteCount > terms.maximumByteCount { trim() }
        countThrottled()
        let metrics = context.core.metrics
        if let waitStart { metrics.noteWait(.records, from: waitStart, to: context.core.lane.now) }
        if context.broker.quotas.isActive, terms.replica == nil {
            let pause = context.broker.quotas.pause(
                context.caller, fetchedByteCount: items.reduce(0) { $0 + $1.answer.byteCount },
                now: context.core.lane.now)
            if pause > 0 { return answerNothing(pausing: pause) }
        }
        var regions: [FileRegion] = []
        if yield.byteCount > 0 { regions.reserveCapacity(items.count) }
        var response = FetchedPartitions(sessionID: session?.id ?? 0)
        response.partitions.reserveCapacity(items.count)
        var hints = LeaderHints(context, since: 16)
        for item in items {
            let error = item.answer.error
            if error != .none {
                log(item)
                metrics.noteErrors(context.ticket.kind, [error])
                context.span?.noteErrors([error])
            }
            context.span?.noteTopic(item.part.topic)
            if item.sessionPart?.takeNews(item) == false && isIncremental { continue }
            var told = FetchedPartitions.Partition(
                topic: item.part.topic, topicID: item.part.topicID, index: item.part.partition)
            item.answer.fill(&told)
            if let slice = item.answer.slice {
                told.token = regions.count
                told.byteCount = slice.byteCount
                note(slice, from: item.part.fetchOffset, item.answer.topicNumber)
                regions.append(
                    FileRegion(slice.file, position: slice.position, byteCount: slice.byteCount))
            }
            if error != .none, let leader = hints.leader(of: item.part.topicPartition, after: error) {
                told.currentLeader = .init(leaderID: leader.leader, leaderEpoch: leader.leaderEpoch)
            }
            response.partitions.append(told)
        }
        session?.lastUsed = context.core.lane.now
        if isCurrent { session?.noteResponse(items) }
        response.nodeEndpoints = hints.endpoints.map {
            .init(nodeID: $0.id, host: $0.host, port: Int32($0.port), rack: $0.rack)
        }
        context.respond(response, regions: regions)
    }

    /// Counts records on their way out.
    private func note(_ slice: LogSlice, from offset: Offset, _ topic: Int) {
        if terms.replica != nil {
            return context.core.metrics.noteReplicated(sentByteCount: slice.byteCount)
        }
        context.core.metrics.noteFetch(
            topic: topic, recordCount: Int(slice.nextOffset - max(offset, slice.firstOffset)),
            byteCount: slice.byteCount)
    }

    /// The client is over its quota: it gets no records, and asks for them again when its pause is over. A
    /// session that has just begun ends, as the client has not heard of it; an older one stays as it was.
    private func answerNothing(pausing milliseconds: Int64) {
        if let session, !isIncremental { context.broker.fetchSessions.remove(session.id) }
        let id = isIncremental ? session?.id ?? 0 : 0
        context.respond(FetchResponse(sessionID: id), pausing: milliseconds)
    }

    /// Counts what followers get of throttled partitions, also those that are in sync.
    private func countThrottled() {
        if terms.replica == nil { return }
        let byteCount = items.reduce(0) { $0 + ($1.answer.isThrottled ? $1.answer.byteCount : 0) }
        let core = context.core
        if byteCount > 0 { core.replicas.throttles.leader.record(byteCount, now: core.monotonicTime) }
    }

    /// Lanes that read side by side may have found more than was asked for together.
    private func trim() {
        var left = terms.maximumByteCount
        var isFirst = true
        for item in items {
            let byteCount = item.answer.byteCount
            if byteCount == 0 { continue }
            if byteCount > left && !isFirst {
                item.answer.dropRecords()
                if item.answer.abortedTransactions != nil { item.answer.abortedTransactions = [] }
            } else {
                left -= byteCount
                isFirst = false
            }
        }
    }

    private func log(_ item: FetchItem) {
        let (part, answer) = (item.part, item.answer)
        if context.isLeaderProbe(answer.error) { return }
        context.logRefusal(
            "fetch refused", ErrorMapping.fetchLogLevel(answer.error, isFollower: terms.replica != nil),
            [
                LogField(
                    "partition",
                    part.topic.isEmpty ? "\(part.topicID)-\(part.partition)" : "\(part.topicPartition)"),
                LogField("error", answer.error), LogField("reason", item.reason ?? answer.error.message),
            ])
    }
}
