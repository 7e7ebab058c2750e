internal import Base
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Settings
internal import SystemIO
internal import Transport

/// A fetch request: read on the lanes that own its partitions, parked while there is too little, answered
/// once. On the connection's lane. Serves one fetch after the other, see `RequestMemory`.
///
/// | state | what happens next |
/// | --- | --- |
/// | reading | all lanes have read: answered, or waiting |
/// | waiting | a partition has more, or time is up: reading |
/// | idle | time was up, but a follower would hear nothing: waits on, until the same happens |
/// | answered | the next fetch begins |
final class FetchOperation: TimerHandler, TicketHolder, @unchecked Sendable {
    // @unchecked: carried through other lanes, touched on the connection's.

    private enum State { case reading, waiting, idle, answered }

    /// About the memory that one takes without its lists.
    private static let memoryByteCount = 256

    private let broker: BrokerLane
    /// Nil between fetches.
    private var current: RequestContext?
    /// Nil without one.
    private var session: FetchSession?
    private var terms = FetchOptions()
    /// In a session: its active partitions, in the same order.
    private var items: [FetchItem] = []
    private var groups: [FetchLaneBatch] = []
    private var pendingGroupCount = 0
    /// Of the lanes that have read.
    private var yield = FetchYield()
    private var state = State.answered
    private var timer: TimerID?
    private var isTimeUp = false
    /// Reads again when the throttle allows more.
    private var throttleTimer: TimerID?
    /// The connection knows that this waits.
    private var isHeld = false
    /// A partition had news while the lanes were reading.
    private var isWoken = false
    /// A fetch is idle once at most.
    private var hasBeenIdle = false
    /// Whether the lanes have been asked to read.
    private var hasRead = false
    /// When it began to wait.
    private var waitStart: UInt64?

    init(_ broker: BrokerLane) { self.broker = broker }

    var context: RequestContext {
        guard let current else { invariantFailed("a fetch operation is used between two fetches") }
        return current
    }

    /// Takes up a fetch. Without a session its partitions are added next; then it is started.
    func begin(_ context: RequestContext, _ terms: FetchOptions, session: FetchSession?) {
        current = context
        self.terms = terms
        self.session = session
        isTimeUp = terms.waitMilliseconds <= 0
        (isHeld, hasBeenIdle, hasRead, waitStart) = (false, false, false, nil)
    }

    /// - Parameter readable: see `FetchOptions.readable`.
    func add(_ part: FetchPart, of sessionPart: FetchSessionPart? = nil, readable: AllowedNames) {
        let item = broker.memory.fetchItems.take() ?? FetchItem()
        item.begin(part, of: sessionPart)
        items.append(item)
        if part.topic.isEmpty || !readable.contains(part.topic) {
            item.answer.error = part.topic.isEmpty ? .unknownTopicID : .topicAuthorizationFailed
            isTimeUp = true
            return
        }
        let lane = broker.placement.lane(of: part.topicPartition)
        for group in groups where group.laneIndex == lane { return group.add(item) }
        let group =
            broker.memory.fetchGroups[lane].take()
            ?? FetchLaneBatch(home: broker, owner: broker.siblings.all[lane])
        group.begin(self, terms, isFirstRead: !hasRead)
        group.add(item)
        groups.append(group)
    }

    func start() {
        session?.begin(self)
        followSession()
        if session?.count ?? items.count == 0 { isTimeUp = true }
        if !isTimeUp {
            let lane = broker.core.lane
            timer = lane.schedule(at: lane.moment(afterMilliseconds: terms.waitMilliseconds), self)
        }
        read()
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
        for part in added { add(part.part, of: part, readable: readable) }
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
        // Other lanes first, which then read while this one does.
        for group in groups where group.laneIndex != broker.index { group.read(mayWait: mayWait) }
        for group in groups where group.laneIndex == broker.index { group.read(mayWait: mayWait) }
        finishReading(FetchYield())
    }

    /// A lane has read its partitions.
    func finishReading(_ found: FetchYield) {
        yield.add(found)
        pendingGroupCount -= 1
        if pendingGroupCount > 0 { return }
        if context.connection.isClosed { return abandon() }
        if yield.isUrgent || isTimeUp || yield.byteCount >= terms.minimumByteCount {
            if mayIdle { beginIdling() } else { answer() }
            return
        }
        state = .waiting
        if !isHeld {
            isHeld = true
            waitStart = broker.core.lane.now
            context.ticket.hold(self, byteCount: items.count * FetchItem.memoryByteCount)
        }
        if isWoken { broker.noteWoken(self) }
        waitForThrottle()
    }

    // MARK: Idle followers

    // Where nothing is written, fetches of followers would be answered and sent again all the time for
    // nothing.

    private var mayOutlastTime: Bool { isHeld && !hasBeenIdle && terms.replica != nil }

    /// Whether time is up for a follower in sync that has everything and knows it.
    private var mayIdle: Bool {
        terms.isIncremental && mayOutlastTime && !isWoken && !yield.isUrgent
            && items.allSatisfy { $0.answer.isComplete && $0.sessionPart?.knows($0.answer) == true }
    }

    private func beginIdling() {
        state = .idle
        hasBeenIdle = true
        let lane = broker.core.lane
        timer = lane.schedule(at: lane.moment(afterMilliseconds: idleMilliseconds), self)
        broker.idleFetches.append(self)
    }

    private func leaveIdle() {
        if state == .idle { broker.idleFetches.removeAll { $0 === self } }
    }

    /// A follower gives up a fetch after `replica.socket.timeout.ms` beyond the time that it may wait.
    private var idleMilliseconds: Int64 {
        let patience = Int64(broker.core.settings[BrokerSettings.replicaSocketMilliseconds])
        return min(terms.waitMilliseconds * Self.idleFactor, patience / 3)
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
        throttleTimer = broker.core.lane.schedule(afterMilliseconds: milliseconds) { [weak self] in
            self?.throttleTimer = nil
            self?.wake()
        }
    }

    /// Nobody waits any more, whatever time the client had given itself.
    func connectionEnded() {
        // What the lanes are reading comes back to a connection that is closed.
        if state == .waiting || state == .idle { abandon() }
    }

    /// A partition may have more to read.
    func wake() {
        if isWoken || state == .answered { return }
        isWoken = true
        // While the lanes read, the news may be in what they find or not: they are asked again if it is not
        // enough.
        if state == .waiting || state == .idle { broker.noteWoken(self) }
    }

    /// The session tells this fetch of no more news: it has a later one, or is gone.
    func expire() {
        isTimeUp = true
        hasBeenIdle = true
        wake()
    }

    func readAgain() {
        guard state == .waiting || state == .idle else { return }
        broker.quotas.count(for: context.caller, read)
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

    private func answer() {
        let (context, isCurrent) = (context, session?.fetch === self)
        end()
        if let waitStart { broker.core.metrics.noteWait(.records, from: waitStart, to: broker.core.lane.now) }
        if yield.byteCount > terms.maximumByteCount { trim() }
        broker.fetchResponder.respond(with: items, to: context, terms, session, isCurrent: isCurrent)
        retire()
    }

    private func abandon() {
        end()
        retire()
    }

    private func end() {
        leaveIdle()
        state = .answered
        session?.end(self)
        if let timer = timer.take() { broker.core.lane.cancel(timer) }
        if let throttleTimer = throttleTimer.take() { broker.core.lane.cancel(throttleTimer) }
    }

    /// Leaves all objects to later fetches.
    private func retire() {
        let memory = broker.memory
        while let group = groups.popLast() { group.retire() }
        while let item = items.popLast() { item.retire(memory) }
        session = nil
        current.take()?.retire()
        memory.fetchOperations.keep(self, byteCount: Self.memoryByteCount + items.reservedByteCount)
    }

    /// Lanes that read side by side may have found more than was asked for together.
    private func trim() {
        var left = terms.maximumByteCount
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
