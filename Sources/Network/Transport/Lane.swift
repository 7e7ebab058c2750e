public import Base
internal import Synchronization
public import SystemIO

/// An event loop on one thread. It owns connections, timers and a share of the program's state.
///
/// The lane's thread is the first one that calls `run` or `turn`. Other threads may use only `submit`, `stop`
/// and the counters. A turn is one iteration of the loop: wait in the kernel, deliver network events, run
/// submitted work, fire timers, call `turnEnded`, send queued output. An idle lane sleeps in the kernel.
///
/// Waking a thread costs more than most submitted work. So a lane that submits work to a sleeping lane may
/// run that work itself. This is called a visit (see Lane+Visiting.swift).
public final class Lane: @unchecked Sendable {
    // @unchecked: only the thread that holds the lock `door` accesses mutable state. The exceptions are
    // `inbox`, which has its own lock, and the atomics.

    public let index: Int
    public let timeSource: any TimeSource
    public let log: Logger
    public let counters = LaneCounters()
    /// Histograms of the time from queuing a response until it is written to the socket, one for each request
    /// type (`ResponseTicket.kind`). The time counts as 0 if both happen in the same iteration of the loop.
    public internal(set) var sendTimes = HistogramTable(
        rowCount: Int(UInt8.max) + 1, bounds: HistogramTable.durations)
    /// The memory for received frames and for responses, shared by all lanes of the `LaneGroup`.
    public let requestMemory: FrameMemory
    public let responseMemory: BufferPool
    /// Called at the end of every turn of the event loop, before queued output is sent. Flush work that was
    /// batched during the turn here.
    public var turnEnded: () -> Void = {}

    /// Called once on the lane's thread when `run` ends, to close the resources that the lane owns.
    public var ended: () -> Void = {}

    /// Starts an outgoing connection. Simulations replace this closure to use their own network.
    public var connect: (SocketAddress, SocketOptions) throws(IOError) -> Socket = {
        (address, options) throws(IOError) in try Socket.beginConnecting(to: address, options: options)
    }

    let network: ReadinessNetwork
    private let wake: EventDescriptor
    /// The ID of the thread that may currently access the lane. This is the lane's own thread, except while
    /// another thread runs the lane's work on its behalf.
    let owner = Atomic<UInt>(0)
    /// The lock on the lane's state. The lane's own thread releases it while it sleeps.
    let door = LaneDoor()
    /// Whether the lane sleeps or is about to, so that waking it requires a signal on its eventfd.
    let isAsleep = Atomic<Bool>(false)
    let isStopping = Atomic<Bool>(false)
    /// Whether another lane's thread is currently running this lane's work (a visit).
    public internal(set) var isVisited = false { didSet { visitChanged(isVisited) } }
    /// Called on the visitor's thread, with true when a visit begins and with false when it ends. For tests.
    var visitChanged: (Bool) -> Void = { _ in }
    /// When the sleeping lane wakes for its next timer, in nanoseconds of the monotonic clock.
    var sleepDeadline = UInt64.max
    /// The number of open connections assigned to this lane, for balancing new ones between lanes.
    private let load = Atomic<Int>(0)
    private let isStalled = Atomic(false)
    let inbox = Locked(Inbox())
    var working = Backlog<Work>()
    var timers = LaneTimers()
    var knownNow: UInt64?
    var mustLookAgain = false
    /// Whether the current iteration of the event loop had no network events and no submitted work. Read it
    /// from the `turnEnded` callback.
    public internal(set) var isQuiet = false
    private var watches: [DescriptorWatch] = []
    private(set) var appendQueue: (any AppendQueue)?
    private var pollAppendQueue: () -> Void = {}

    /// The connections that have output to send at the end of this iteration of the event loop. The list is
    /// swapped with `sending` before it is processed, so that connections can be added meanwhile.
    private(set) var dirty = ContiguousArray<Connection>()
    private var sending = ContiguousArray<Connection>()
    private(set) var resumable = ContiguousArray<Connection>()
    private var resuming = ContiguousArray<Connection>()
    /// The sleeping lanes to which this lane has submitted work. This lane must still wake each of them, or
    /// run that work itself.
    var sleepers = ContiguousArray<Lane>()
    /// Accepted connections whose TLS handshakes can go on. A step takes up to milliseconds, so a turn runs
    /// few: a thousand clients that connect at once would otherwise hold up requests and heartbeats.
    var handshakes = Backlog<Connection>()
    private static let handshakeStepsPerTurn = 8
    var connections = ConnectionTable()
    var socketAllowance: SocketAllowance
    var arena: OutboundArena
    /// The list of buffers for the next send system call. It is kept between calls to avoid allocations.
    var scratch = ContiguousArray<BufferSlice>()
    /// A scratch buffer that collects small pieces of output, so that they are encrypted as one TLS record.
    /// All connections of the lane share it, so each send overwrites it.
    lazy var encryptionRoom = IOBuffer(byteCount: OutQueue.encryptedByteCount)
    let refusals: BoundedLog
    /// The most recent log lines about refused connections, oldest first.
    public var recentRefusals: [BoundedLog.Line] { refusals.recentLines }
    /// Nil until `run` is called.
    public internal(set) var turnMeter: TurnMeter?
    /// The requests that had arrived at the meter's last reading.
    var meteredRequestCount = 0
    let longTurns: BoundedLog
    /// Whether the lane is shutting down.
    var isDraining = false
    /// Is called once, when a draining lane has no connection left.
    var drained: (() -> Void)?

    /// A submitted closure, wrapped in a struct to save allocations. Swift would allocate a wrapper each time
    /// a bare closure is put into or taken out of a generic container.
    struct Work: Sendable {
        let run: @Sendable () -> Void
    }

    struct Inbox: Sendable {
        var work = Backlog<Work>()
        /// Whether some of the queued work must run on the lane's own thread. If so, no other thread may run
        /// the queue on the lane's behalf.
        var isOwnThreads = false
        var isClosed = false
    }

    /// The maximum number of submitted closures that may wait for a lane. The limit is so high that client
    /// requests alone cannot reach it.
    public static let inboxLimit = 1 << 22

    /// Creates a lane. It does nothing until a thread calls `run` or `turn`.
    /// - Parameters:
    ///   - responseMemory: the pool for small responses.
    ///   - socketMemoryByteCount: what may wait in the sockets of this lane's clients.
    /// - Throws: if the kernel refuses a file descriptor.
    public init(
        index: Int, requestMemory: FrameMemory, responseMemory: BufferPool,
        socketMemoryByteCount: Int = .max, timeSource: any TimeSource, log: Logger
    ) throws(IOError) {
        self.index = index
        self.timeSource = timeSource
        self.log = log
        self.requestMemory = requestMemory
        self.responseMemory = responseMemory
        socketAllowance = SocketAllowance(budgetByteCount: socketMemoryByteCount)
        arena = OutboundArena(pool: responseMemory)
        refusals = BoundedLog(log)
        longTurns = BoundedLog(log)
        network = try ReadinessNetwork(pool: requestMemory.readAhead)
        wake = try EventDescriptor()
        scratch.reserveCapacity(Socket.slicesPerSend)
        // The eventfd is never read: it is edge-triggered, and only wakes the lane.
        try watch(wake.descriptor) {}
    }

    // MARK: From any thread

    /// Whether the calling thread is the lane's.
    public var isCurrent: Bool { owner.load(ordering: .relaxed) == JoinableThread.currentIdentity }

    /// Queues `work` to run on the lane, in order of submission. A sleeping lane is woken only once, however
    /// many closures are submitted before it runs.
    /// - Returns: false if the lane has stopped or its inbox is full. Then `work` never runs.
    public func submit(_ work: @escaping @Sendable () -> Void) -> Bool {
        let isTaken = put(work)
        if isTaken { wakeUp() }
        return isTaken
    }

    /// Queues `work` on this lane from another lane, `sender`. If this lane sleeps, `sender` wakes it only
    /// after handling its own current events. Many submissions then share one wake-up. This matters because a
    /// wake-up takes about as long as appending a record batch.
    /// - Parameter mayVisit: true for short work. If this lane sleeps, the sender's thread may then run the
    ///   work itself, which saves the wake-up.
    public func submit(
        from sender: Lane, mayVisit: Bool = false, _ work: @escaping @Sendable () -> Void
    ) -> Bool {
        invariant(sender.isCurrent, "lane \(index) is given work by another thread than its sender's")
        let isTaken = put(work, mayVisit: mayVisit)
        // A lane that is awake needs no wake-up: it checks its inbox before it sleeps.
        if isTaken && mustBeWoken { sender.noteSleeper(self) }
        return isTaken
    }

    private func put(_ work: @escaping @Sendable () -> Void, mayVisit: Bool = false) -> Bool {
        inbox.withLock { inbox in
            if inbox.isClosed || inbox.work.count >= Self.inboxLimit { return false }
            inbox.work.append(Work(run: work))
            if !mayVisit { inbox.isOwnThreads = true }
            return true
        }
    }

    /// Whether the lane waits in the kernel, or is about to, and has to be woken.
    var mustBeWoken: Bool { isAsleep.load(ordering: .sequentiallyConsistent) }

    /// The highest value while the lane is stalled, so that new connections go to others.
    var connectionLoad: Int { isStalled.load(ordering: .relaxed) ? .max : load.load(ordering: .relaxed) }

    /// Notes on any thread whether the lane's present turn does not end.
    public func setStalled(_ value: Bool) { isStalled.store(value, ordering: .relaxed) }

    func connectionLoadChanged(by amount: Int) { load.add(amount, ordering: .relaxed) }

    func wakeUp() {
        if isAsleep.exchange(false, ordering: .sequentiallyConsistent) { wake.signal() }
    }

    /// Makes `run` return after the current turn. Work submitted until then still runs; later work is
    /// refused.
    public func stop() {
        isStopping.store(true, ordering: .sequentiallyConsistent)
        wakeUp()
    }

    // MARK: On the lane

    /// Nanoseconds of the monotonic clock, read once a turn.
    public var now: UInt64 {
        if let knownNow { return knownNow }
        let now = timeSource.monotonicNanoseconds()
        knownNow = now
        return now
    }

    /// Calls `handler` once, in the first turn at or after `deadline` (nanoseconds of the monotonic clock).
    public func schedule(at deadline: UInt64, _ handler: any TimerHandler, tag: UInt64 = 0) -> TimerID {
        timers.add(deadline, handler, tag)
    }

    /// Calls `body` once after `delay` milliseconds.
    /// - Parameter origin: names the timer in the log if it takes long.
    @discardableResult
    public func schedule(
        afterMilliseconds delay: Int64, origin: StaticString = #fileID, _ body: @escaping () -> Void
    ) -> TimerID {
        schedule(at: moment(afterMilliseconds: delay), ClosureTimer(origin: origin, body))
    }

    /// Cancels a timer. Does nothing if it has already fired or was cancelled.
    public func cancel(_ timer: TimerID) { timers.cancel(timer) }

    /// The time `delay` milliseconds from now, in nanoseconds of the monotonic clock.
    public func moment(afterMilliseconds delay: Int64) -> UInt64 {
        now.adding(milliseconds: delay)
    }

    /// The next time on the monotonic clock that is a multiple of `period`, in nanoseconds. Periodic tasks
    /// that use this time all run after the same wake-up. That saves CPU on an idle lane, where waking up
    /// costs more than the tasks do.
    public func nextMoment(everyMilliseconds period: Int64) -> UInt64 {
        let length = UInt64.nanoseconds(milliseconds: max(period, 1))
        return (now / length + 1).multipliedSaturated(by: length)
    }

    /// Makes the next iteration of the event loop check for events without sleeping. During that iteration,
    /// `isQuiet` tells whether any events or work have arrived.
    public func lookAgain() { mustLookAgain = true }

    /// Allocates `byteCount` bytes for a response, which the caller must fill right away. This is cheap,
    /// because small responses share a buffer.
    public func outboundRoom(byteCount: Int) -> BufferSlice { arena.allocateSlice(byteCount) }

    /// Calls `body` after each signal of an event descriptor, which must stay open while the lane exists.
    private func watch(_ descriptor: Int32, _ body: @escaping () -> Void) throws(IOError) {
        let watch = DescriptorWatch(body)
        _ = try network.watch(descriptor, watch)
        watches.append(watch)
    }

    /// Registers a queue of asynchronous disk writes, so that a finished write wakes the lane. The lane then
    /// calls `poll`, which must collect the finished writes from `queue` without blocking.
    public func attach(_ queue: any AppendQueue, poll: @escaping () -> Void) throws(IOError) {
        invariant(appendQueue == nil, "a second append queue for lane \(index)")
        appendQueue = queue
        pollAppendQueue = poll
        if let descriptor = queue.completionDescriptor { try watch(descriptor, poll) }
    }

    // MARK: The loop

    /// Runs turns until `stop`.
    public func run() {
        startTurnMeter()
        while !isStopping.load(ordering: .relaxed) { turn(waitNanoseconds: nil) }
        door.acquire()
        defer { door.release() }
        inbox.withLock { $0.isClosed = true }
        runInbox()
        // Close any connections that this lane received during its shutdown. Otherwise their peers would wait
        // forever.
        closeConnections()
        turnEnded()
        sendAll()
        ended()
        seeToSleepers()
        dropWaiting()
    }

    /// Releases pending timers and queued connections after the event loop has stopped. They form reference
    /// cycles with the lane, which would leak it and its file descriptors.
    private func dropWaiting() {
        // Replace `timers` first and free the old timers afterwards. Freeing a timer's handler can call
        // `cancel`, which accesses `timers`.
        _ = exchange(&timers, with: LaneTimers())
        dirty = []
        resumable = []
        handshakes = Backlog()
    }

    /// Runs one iteration of the event loop. Waits at most `waitNanoseconds` for events; nil is no limit.
    public func turn(waitNanoseconds: UInt64?) {
        door.acquire()
        defer { door.release() }
        claim()
        knownNow = nil
        if turnMeter?.isDue(at: now) == true { readTurnMeter() }
        let wait = prepareWait(waitNanoseconds)
        mustLookAgain = false
        let broughtEvents = network.poll(waitNanoseconds: wait, door)
        isAsleep.store(false, ordering: .relaxed)
        let broughtWork = runInbox()
        isQuiet = !broughtEvents && !broughtWork
        fireTimers()
        resumeAll()
        // Running the work of sleeping lanes can submit new work to this lane. Run that now, so that the
        // `turnEnded` below flushes its results too.
        if seeToSleepers() { runInbox() }
        turnEnded()
        if let appendQueue, appendQueue.hasDeliverableEvents { pollAppendQueue() }
        seeToSleepers()
        sendAll()
        seeToSleepers()
        if !handshakes.isEmpty { runHandshakeSteps() }
        counters.turns.add(1)
    }

    /// Gives handshakes about as much time as the rest of the turn has taken, so neither side starves.
    private func runHandshakeSteps() {
        let turnStart = now
        let end = 2 * timeSource.monotonicNanoseconds() - turnStart
        for _ in 0..<Self.handshakeStepsPerTurn {
            handshakes.removeFirst()?.runHandshakeStep()
            if handshakes.isEmpty || timeSource.monotonicNanoseconds() >= end { break }
        }
        lookAgain()
    }

    private func claim() {
        let current = JoinableThread.currentIdentity
        let known = owner.load(ordering: .relaxed)
        if known == current { return }
        invariant(known == 0, "lane \(index) is run by a second thread")
        owner.store(current, ordering: .relaxed)
    }

    /// Returns how long the poll may block: 0 if work is pending, else until the next timer or `limit`. Sets
    /// `isAsleep` before the lane blocks.
    private func prepareWait(_ limit: UInt64?) -> UInt64? {
        if limit == 0 || mustLookAgain || !dirty.isEmpty || !resumable.isEmpty { return 0 }
        if let appendQueue, appendQueue.hasDeliverableEvents { return 0 }
        var wait = limit
        sleepDeadline = .max
        if let deadline = timers.nextDeadline {
            sleepDeadline = deadline
            let left = deadline > now ? deadline - now : 0
            if left == 0 { return 0 }
            // Cap the wait, because the kernel adds it to the current time in a signed 64-bit integer.
            wait = min(wait ?? .max, left, UInt64(Int64.max / 2))
        }
        // Discard the cached time, which is stale after the wait.
        knownNow = nil
        // Set `isAsleep` before checking the inbox: a thread that submits after the check then wakes the
        // lane.
        isAsleep.store(true, ordering: .sequentiallyConsistent)
        let hasWork =
            inbox.withLock { !$0.work.isEmpty } || isStopping.load(ordering: .sequentiallyConsistent)
        return hasWork ? 0 : wait
    }

    /// Runs the closures that were submitted to the lane.
    /// - Returns: whether there were any.
    @discardableResult
    private func runInbox() -> Bool {
        inbox.withLock {
            swap(&$0.work, &working)
            $0.isOwnThreads = false
        }
        let hasWork = !working.isEmpty
        runTakenWork()
        return hasWork
    }

    /// Runs the closures that were taken out of the inbox.
    func runTakenWork() {
        while let work = working.removeFirst() { work.run() }
    }

    private func fireTimers() {
        // Fire at most the current number of timers, so that one that reschedules itself cannot loop forever.
        var left = timers.count
        while left > 0, let due = timers.takeDue(now) {
            left -= 1
            attribute(to: "timer of \(due.handler.owner)") { due.handler.timerFired(due.tag) }
        }
    }

    private func noteSleeper(_ lane: Lane) {
        if sleepers.isEmpty || !sleepers.contains(where: { $0 === lane }) { sleepers.append(lane) }
    }

    // MARK: Connections

    /// Schedules the connection's out queue to be sent at the end of the turn.
    func noteDirty(_ connection: Connection) { dirty.append(connection) }

    /// Schedules the connection to resume reading, in this turn or the next.
    func noteResumable(_ connection: Connection) { resumable.append(connection) }

    private func resumeAll() {
        if resumable.isEmpty { return }
        // Swap the lists: connections that are added during the loop resume in the next turn.
        swap(&resumable, &resuming)
        var number = 0
        while number < resuming.count {
            resuming[number].resume()
            number += 1
        }
        resuming.clearForReuse()
    }

    func sendAll() {
        swap(&dirty, &sending)
        var number = 0
        while number < sending.count {
            sending[number].flush()
            number += 1
        }
        sending.clearForReuse()
    }
}

/// The callback for a watched file descriptor.
private final class DescriptorWatch: ReadinessHandler {
    private let body: () -> Void

    init(_ body: @escaping () -> Void) { self.body = body }

    func descriptorReady() { body() }
}
