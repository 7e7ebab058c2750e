internal import Base
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Settings
internal import SystemIO
internal import Transport

/// A fetch request. It has the lanes that own its partitions read them, waits while they find too little, and
/// responds once; `FetchState` lists the steps. Runs on the connection's lane. The object is reused for later
/// fetches, see `RequestMemory`.
final class FetchOperation: TimerHandler, TicketHolder, WokenFetch, @unchecked Sendable {
    // @unchecked: only the connection's lane changes it. Other lanes read the context during their reads.

    /// The values of one fetch. `begin` replaces them together, so none is left from the previous fetch.
    private struct Fetch {
        var session: FetchSession?
        var options = FetchOptions()
        var state = FetchState.answered
        var deadline = FetchDeadline.passed
        /// Set for the deadline, the end of the idle time, or the end of a throttle if that comes first.
        var timer: TimerID?
        /// When the fetch first had to wait; nil if it has not.
        var waitStart: UInt64?
        /// When it first had to wait for records that were not in memory; nil if it has not.
        var loadStart: UInt64?
        /// The lanes that have not finished the current read.
        var pendingBatchCount = 0
        /// What the lanes have found in the current or last read.
        var yield = FetchYield()
        /// `PartitionPlacement.version` when the items were given to their lanes.
        var placementVersion = 0
        var pass = FetchPass.survey
        /// The sum of the size limits of the partitions.
        var askedByteCount = 0
    }

    /// The approximate size of the object without its lists.
    private static let memoryByteCount = 304
    /// The idle time as a multiple of the wait time.
    private static let idleFactor: Int64 = 20
    /// How long a fetch waits for the disk beyond its wait time: well below the request time-outs of clients.
    private static let loadMilliseconds: Int64 = 10_000
    private static let deadlineTag: UInt64 = 0
    private static let throttleTag: UInt64 = 1

    private let broker: BrokerLane
    private let service: FetchService
    /// Nil between fetches. Not part of `fetch`, because other lanes read it while this one changes that.
    private var current: RequestContext?
    private var fetch = Fetch()
    // The lists are empty between fetches, and keep their memory.
    /// In a session: its active partitions, in the same order.
    private var items: [FetchItem] = []
    private var batches: [FetchLaneBatch] = []
    /// In a session: the indexes of the items whose partitions have changed since the last survey began.
    private var changedItems: [Int] = []

    init(_ broker: BrokerLane) {
        self.broker = broker
        service = broker.service(FetchService.self)
    }

    var context: RequestContext {
        guard let current else { invariantFailed("a fetch operation is used between two fetches") }
        return current
    }

    // MARK: Preparing

    /// Begins a fetch. Without a session, the caller adds the partitions before it calls `start`.
    func begin(_ context: RequestContext, _ options: FetchOptions, session: FetchSession?) {
        let wait = options.waitMilliseconds
        current = context
        fetch = Fetch(
            session: session, options: options, state: .preparing,
            deadline: wait > 0 ? .ahead(broker.core.lane.moment(afterMilliseconds: wait)) : .passed,
            placementVersion: broker.placement.version)
    }

    /// - Parameter readable: see `FetchOptions.readable`.
    func add(_ part: FetchPart, of sessionPart: FetchSessionPart? = nil, readable: AllowedNames) {
        let item = service.items.popLast() ?? FetchItem()
        item.begin(part, of: sessionPart)
        items.append(item)
        let hasUnknownID = part.topic.isEmpty && context.version >= RequestedTopic.firstVersionWithID
        if hasUnknownID || !readable.contains(part.topic) {
            item.answer.error = hasUnknownID ? .unknownTopicID : .topicAuthorizationFailed
            return endWaitTime()
        }
        addToBatch(item)
    }

    @inline(__always)
    private func addToBatch(_ item: FetchItem) {
        let lane = broker.placement.lane(of: item.topicPartition)
        fetch.askedByteCount += max(Int(item.asked.maxBytes), 0)
        let isAssured = fetch.askedByteCount <= fetch.options.maximumByteCount
        for batch in batches where batch.laneIndex == lane { return batch.add(item, isAssured: isAssured) }
        let batch =
            service.batches[lane].popLast()
            ?? FetchLaneBatch(home: broker, owner: broker.siblings.all[lane])
        batch.begin(self, fetch.options, isFirstRead: fetch.state == .preparing)
        batch.add(item, isAssured: isAssured)
        batches.append(batch)
    }

    func start() {
        fetch.session?.begin(self)
        addActiveSessionParts()
        if fetch.session?.count ?? items.count == 0 { endWaitTime() }
        if case .ahead(let end) = fetch.deadline { setTimer(at: end, tag: Self.deadlineTag) }
        handle(.started)
    }

    /// Adds the partitions that have become active in the session. Called before each read, which covers all
    /// changes up to that moment.
    private func addActiveSessionParts() {
        guard let session = fetch.session, session.fetch === self else { return }
        while let index = changedItems.popLast() {
            items[index].sessionPart?.hasChanges = false
            let seat = items[index].seat
            batches.first { $0.laneIndex == seat.lane }?.noteChange(at: seat.index)
        }
        let added = session.active[items.count...]
        if added.isEmpty { return }
        let readable = fetch.options.readable(added.map(\.part.topic), context)
        for part in added {
            (part.hasChanges, part.itemIndex) = (false, items.count)
            add(part.part, of: part, readable: readable)
        }
    }

    // MARK: Events

    /// Makes the transition for an event, and does what the new state requires. Inlined, so that each caller
    /// is left with the transitions of its own event.
    @inline(__always)
    private func handle(_ event: FetchState.Event) {
        let previous = fetch.state
        guard let next = previous.next(after: event) else { return }
        fetch.state = next
        if previous.isIdle && !next.isIdle { leaveIdleFetches() }
        switch next {
        case .reading: read(isFirst: previous == .preparing)
        case .woken, .idleWoken: broker.noteWoken(self)
        case .idle: beginIdling()
        case .answered: answer()
        case .abandoned: abandon()
        case .preparing, .readingStale, .waiting, .loading: break
        }
    }

    /// A partition may have more to read.
    func wake() { handle(.wakeUp) }

    /// The session reports the first change of an item's partition since the last survey began.
    func noteChange(ofItem index: Int) { changedItems.append(index) }

    /// Called from the lane's queue of woken fetches. The entry may be that of an earlier fetch.
    func readAgain() {
        if fetch.state.next(after: .dequeued) == nil { return }
        broker.quotas.count(for: context.caller) { handle(.dequeued) }
    }

    /// The session has a later fetch or is gone, and will not wake this one again.
    func expire() {
        fetch.deadline = .final
        wake()
    }

    /// Answers an idle fetch of this follower, so that its next request can name more partitions.
    func endIdling(of nodeID: Int32) {
        if fetch.options.replica?.nodeID == nodeID { handle(.followerAskedForMore) }
    }

    func endIdleTime() { handle(.timeUp) }

    func connectionEnded() { handle(.connectionEnded) }

    func timerFired(_ tag: UInt64) {
        fetch.timer = nil
        if tag == Self.throttleTag {
            if case .ahead(let end) = fetch.deadline { setTimer(at: end, tag: Self.deadlineTag) }
            return wake()
        }
        endWaitTime()
        // During a read the items belong to other lanes, and must not be inspected.
        handle(fetch.state == .waiting && isCaughtUp ? .timeUpCaughtUp : .timeUp)
    }

    // MARK: Reading

    private func read(isFirst: Bool) {
        if fetch.placementVersion != broker.placement.version { regroup() }
        if !isFirst { addActiveSessionParts() }
        let mayWait = fetch.deadline.isAhead || mayBecomeIdle
        let share = batches.count > 1 ? fetch.options.maximumByteCount / items.count : .max
        askLanes(for: .survey) { $0.survey(mayWait: mayWait, evenShareByteCount: share) }
    }

    @inline(__always)
    private func askLanes(for pass: FetchPass, _ ask: (FetchLaneBatch) -> Void) {
        fetch.pass = pass
        // One more than there are lanes, so that the read cannot finish inside the loops.
        fetch.pendingBatchCount = batches.count + 1
        fetch.yield = FetchYield()
        // Other lanes first, which then read while this one does.
        for batch in batches where batch.laneIndex != broker.index { ask(batch) }
        for batch in batches where batch.laneIndex == broker.index { ask(batch) }
        finishReading(FetchYield())
    }

    /// A partition has moved to another lane since the last read, so the items are handed out again.
    private func regroup() {
        fetch.placementVersion = broker.placement.version
        fetch.askedByteCount = 0
        while let batch = batches.popLast() { batch.retire() }
        for item in items where item.seat.lane >= 0 { addToBatch(item) }
    }

    /// A lane has read its partitions.
    func finishReading(_ found: FetchYield) {
        fetch.yield.add(found)
        fetch.pendingBatchCount -= 1
        if fetch.pendingBatchCount > 0 { return }
        if context.connection.isClosed { return handle(.readFoundClosed) }
        var isDue = true
        if case .survey = fetch.pass {
            isDue = fetch.yield.satisfies(fetch.options.minimumByteCount) || !fetch.deadline.isAhead
        }
        if isDue && fetch.yield.measuredByteCount > 0 && readsMeasured() { return }
        if fetch.yield.isCold && waitsForLoad() { return }
        if isDue {
            return handle(isCaughtUp ? .readFoundCaughtUp : .readFoundAnswer)
        }
        beginWaiting()
        handle(.readFoundTooLittle)
        if fetch.options.replica != nil { waitForThrottle() }
    }

    /// Has the lanes read the measured records that the response has room for.
    /// - Returns: false if the response is complete without another pass.
    @inline(never)
    private func readsMeasured() -> Bool {
        if fetch.placementVersion != broker.placement.version {
            read(isFirst: false)
            return true
        }
        var room = FetchRoom(byteCount: fetch.options.maximumByteCount)
        let pass: FetchPass
        switch fetch.pass {
        case .survey:
            for item in items where room.byteCount > 0 || room.isFirst {
                if item.answer.measuredByteCount > 0 { item.room = room }
                room.use(item.answer.byteCount + item.answer.measuredByteCount)
            }
            pass = .allotted
        case .allotted where fetch.yield.isCold || fetch.yield.byteCount == 0:
            room.use(fetch.yield.byteCount)
            room.byteCount /= batches.count
            pass = .remaining(room)
        case .allotted, .remaining: return false
        }
        askLanes(for: pass) { $0.readMeasured(pass) }
        return true
    }

    private func beginWaiting() {
        if fetch.waitStart != nil { return }
        fetch.waitStart = broker.core.lane.now
        context.ticket.hold(self, byteCount: items.count * FetchItem.memoryByteCount)
    }

    /// Begins to wait for records that are not in memory, unless the fetch has to be answered. Records that
    /// are in memory never wait for the disk longer than `fetch.min.bytes` asks for.
    private func waitsForLoad() -> Bool {
        let (yield, now) = (fetch.yield, broker.core.lane.now)
        if yield.isUrgent || yield.byteCount >= max(fetch.options.minimumByteCount, 1) { return false }
        let start = fetch.loadStart ?? now
        if !fetch.deadline.isAhead {
            // A follower needs the high watermarks of its other partitions, and asks again anyway.
            if yield.byteCount > 0 || fetch.options.replica != nil || fetch.deadline.isFinal { return false }
            let end = start.adding(milliseconds: Self.loadMilliseconds)
            guard now < end else {
                failColdItems()
                return false
            }
            setTimer(at: end, tag: Self.deadlineTag)
        }
        fetch.loadStart = start
        beginWaiting()
        handle(.readFoundCold)
        if fetch.options.replica != nil { waitForThrottle() }
        return true
    }

    /// An empty response could be mistaken for the end of the log, so the client gets an error to retry.
    private func failColdItems() {
        for item in items where item.answer.isCold {
            item.setAnswer(FetchAnswer(.kafkaStorageError))
            item.reason = "disk or bucket has not delivered the records within \(Self.loadMilliseconds) ms"
        }
    }

    // MARK: Time

    private func setTimer(at moment: UInt64, tag: UInt64) {
        cancelTimer()
        fetch.timer = broker.core.lane.schedule(at: moment, self, tag: tag)
    }

    private func cancelTimer() {
        guard let timer = fetch.timer else { return }
        fetch.timer = nil
        broker.core.lane.cancel(timer)
    }

    private func endWaitTime() {
        if fetch.deadline.isAhead { fetch.deadline = .passed }
    }

    /// A throttled partition already has records and will not wake the fetch, so the timer has to.
    private func waitForThrottle() {
        guard case .ahead(let end) = fetch.deadline,
            let pause = items.lazy.compactMap(\.answer.throttlePause).min()
        else { return }
        let moment = broker.core.lane.moment(afterMilliseconds: pause.wholeMilliseconds + 1)
        if moment < end { setTimer(at: moment, tag: Self.throttleTag) }
    }

    // MARK: Idle followers

    /// Only the fetch of a follower becomes idle, after it has waited, and once at most. Kafka's followers,
    /// which do not number their requests, could not end it when they have more partitions to ask for.
    private var mayBecomeIdle: Bool {
        fetch.waitStart != nil && !fetch.deadline.isFinal && fetch.options.replica?.requestNumber != nil
            && !service.hasEnded
    }

    /// Whether the fetch may become idle, and the follower is in sync with all records and offsets.
    private var isCaughtUp: Bool {
        fetch.options.isIncremental && mayBecomeIdle && !fetch.yield.isUrgent
            && items.allSatisfy { $0.answer.isComplete && $0.sessionPart?.knows($0.answer) == true }
    }

    private func beginIdling() {
        fetch.deadline = .final
        // The follower gives up `replica.socket.timeout.ms` after the wait time; stay well below that.
        let socketTimeout = Int64(broker.core.settings[BrokerSettings.replicaSocketMilliseconds])
        let milliseconds = min(fetch.options.waitMilliseconds * Self.idleFactor, socketTimeout / 3)
        setTimer(at: broker.core.lane.moment(afterMilliseconds: milliseconds), tag: Self.deadlineTag)
        service.idleFetches.append(self)
    }

    private func leaveIdleFetches() { service.idleFetches.removeAll { $0 === self } }

    // MARK: The answer

    private func answer() {
        let (context, isCurrent) = (context, fetch.session?.fetch === self)
        stopWaiting()
        if let start = fetch.waitStart {
            let stage: WaitStage = fetch.loadStart == nil ? .records : .load
            broker.core.metrics.noteWait(stage, from: fetch.loadStart ?? start, to: broker.core.lane.now)
        }
        if fetch.options.isRemembered { fetch.session?.remembered?.takeAnswers(&items) }
        if fetch.yield.byteCount > fetch.options.maximumByteCount { trim() }
        service.responder.respond(
            with: items, to: context, fetch.options, fetch.session, isCurrent: isCurrent)
        retire()
    }

    private func abandon() {
        stopWaiting()
        retire()
    }

    private func stopWaiting() {
        fetch.session?.end(self)
        cancelTimer()
    }

    /// Returns all objects to the lane's memory for later fetches.
    private func retire() {
        while let batch = batches.popLast() { batch.retire() }
        while let item = items.popLast() { item.retire(service) }
        if !changedItems.isEmpty { changedItems.clearForReuse() }
        fetch.session = nil
        current.take()?.retire()
        service.operations.keep(self, byteCount: Self.memoryByteCount + items.reservedByteCount)
    }

    /// Drops records beyond the size limit of the response. Lanes can exceed it with their first batches,
    /// with small reads, and with records that have arrived since they were measured.
    private func trim() {
        var left = fetch.options.maximumByteCount
        var isFirst = true
        for item in items {
            let byteCount = item.answer.byteCount
            if byteCount == 0 { continue }
            if byteCount > left && !isFirst {
                item.dropRecords()
            } else {
                left -= byteCount
                isFirst = false
            }
        }
    }
}
