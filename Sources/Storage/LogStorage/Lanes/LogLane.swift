public import Base
internal import RecordFormat
public import SystemIO

/// The storage engine of one lane (an event-loop thread that owns partitions): the queue for asynchronous
/// I/O, the clock, scratch memory and the list of logs to flush.
///
/// This object and its logs are used by one thread at a time. That thread appends to the logs and reads them,
/// and then calls `turn`, which does all else and says when it wants to be called again.
public final class LogLane {
    /// Why `turn` is called.
    public enum Occasion: Sendable {
        /// The thread has handled the requests that it had, or the time of the last `turn` has come.
        case requestsHandled
        /// The same on a thread that does not own `queue`. It may only append and read, and may only take
        /// over while no request of the queue is pending.
        case visitEnded
        /// The queue has completions, or `wake` was called. If requests are in flight but none has completed,
        /// the call waits up to this time (nil: without limit).
        case completions(waitNanoseconds: UInt64?)
    }

    public let queue: any AppendQueue
    public let timeSource: any TimeSource
    /// See `ReadBudget.trustNanoseconds`. Fetches rely on what reads in the background have found.
    let trustNanoseconds: UInt64
    let scanContext: ScanContext
    /// When a batch was last refused for its timestamp, and by how many milliseconds that was ahead. For any
    /// thread.
    public var refusedTimestamp: Locked<(time: Int64, lead: Int64)?> { scanContext.refusedTimestamp }
    /// Is called on any thread when a journal has news, and must bring about a turn for `completions`. Set it
    /// before the first log is added.
    public var wake: @Sendable () -> Void = {}
    /// While true, `flush` writes appends but postpones syncs of active segments, so that further appends
    /// can share them. `turn` decides when they start.
    var holdsSyncs: Bool
    /// Whether a sync or a write of a journal is postponed.
    private(set) var owesSyncs = false
    /// Whether postponed syncs wait for `nextTick`. `owesSyncs` does not include them.
    private(set) var owesPacedSyncs = false
    private var policy: SyncPolicy
    /// When the paced syncs start. A tick keeps its time until no sync waits for it.
    private var tickTime: UInt64?
    private var hasBulkAppend = false
    /// Whether an event loop calls `turn`, so that a flush follows each append at once.
    private let hasShortTurns: Bool
    /// The clocks as the first appends since the last flush have read them.
    private var appendTimes: (now: Timestamp, latest: Timestamp?)?
    private var jitter: SeededGenerator
    private var dirtyLogs: [PartitionLog] = []
    private var isFlushing = false
    let watchers = Watchers()
    public let names = LaneNames()
    private var disks: [LaneDisk] = []
    private let sharedJournals: Journals?
    /// One for each log directory with logs that may use it.
    private(set) var journals: [LaneJournal] = []

    /// Creates a lane without logs.
    /// - Parameters:
    ///   - journals: without them, logs always sync their segments.
    ///   - syncDelayMilliseconds: see `SyncPolicy`. If nil, any turn starts the syncs that are wanted.
    ///   - seed: seeds the random jitter that spreads segment rolls over time.
    public init(
        queue: any AppendQueue, timeSource: any TimeSource, journals: Journals? = nil,
        syncDelayMilliseconds: Int? = nil, trustNanoseconds: UInt64 = ReadBudget.trustNanoseconds,
        seed: UInt64 = 0
    ) {
        self.trustNanoseconds = trustNanoseconds
        sharedJournals = journals
        self.queue = queue
        self.timeSource = timeSource
        scanContext = ScanContext(timeSource: timeSource)
        holdsSyncs = syncDelayMilliseconds != nil
        hasShortTurns = syncDelayMilliseconds != nil
        policy = SyncPolicy(delayMilliseconds: syncDelayMilliseconds ?? 0)
        jitter = SeededGenerator(seed: seed)
        dirtyLogs.reserveCapacity(64)
    }

    // MARK: A turn

    /// Takes the completions or writes the queued appends, continues what has waited for either, and starts
    /// the syncs and the writes of tails that are due.
    /// - Parameter now: the monotonic time in nanoseconds, if the caller knows it.
    /// - Returns: when to call it for `requestsHandled` at the latest; `now` asks for that as soon as the
    ///   thread has looked for further requests. Nil if only an append or a completion can make work.
    @discardableResult
    public func turn(_ occasion: Occasion, now: UInt64? = nil) -> UInt64? {
        let now = now ?? timeSource.monotonicNanoseconds()
        if exchange(&hasBulkAppend, with: false) { policy.noteBulkAppend(at: now) }
        var next: UInt64?
        var ownsQueue = true
        switch occasion {
        case .completions(let waitNanoseconds):
            poll(waitNanoseconds: waitNanoseconds)
            // The requests that the completions have let in can share these syncs.
            if owesSyncs { next = now }
        case .requestsHandled, .visitEnded:
            if case .visitEnded = occasion { ownsQueue = false }
            next = endRequests(now: now, ownsQueue: ownsQueue)
        }
        if owesPacedSyncs != (tickTime != nil) { tickTime = owesPacedSyncs ? nextTick(after: now) : nil }
        let tailTime = writeDueTails(now: now)
        if ownsQueue { submit() }
        let earliest = min(next ?? .max, tickTime ?? .max, tailTime ?? .max)
        return earliest == .max ? nil : earliest
    }

    /// - Returns: when the syncs that are still held should start.
    private func endRequests(now: UInt64, ownsQueue: Bool) -> UInt64? {
        writeQueued(holdsPaced: holdsSyncs)
        let delayEnd = owesSyncs ? policy.delay(areAllBulk: mayDelaySyncs, now: now) : nil
        let isTickDue = owesPacedSyncs && tickTime ?? .max <= now
        guard isTickDue || owesSyncs && delayEnd == nil else { return delayEnd }
        // A visitor leaves them to the lane's own thread.
        guard ownsQueue else { return now }
        policy.noteSync(at: now)
        syncHeld(includingPaced: isTickDue)
        return nil
    }

    private func submit() { if queue.pendingCount > 0 { queue.submit() } }

    /// Notes an append whose sync may be delayed.
    func noteBulkAppend() { hasBulkAppend = true }

    /// Calls `then` at the end of the first turn in which `isDone` holds, unless the lane ends first.
    func watch(until isDone: @escaping () -> Bool, then: @escaping () -> Void) { watchers.add(isDone, then) }

    /// The executor for the steps of a log.
    func executor(for partition: TopicPartition, in directory: LogDirectory) -> StepExecutor {
        StepExecutor(queue, disk(of: directory), isForQuorum: !partition.isRepairable)
    }

    var now: Timestamp { scanContext.now }
    /// `now` for an append. The appends of a short turn share one reading.
    var nowForAppend: Timestamp { appendTimes?.now ?? now }

    /// An append is certain to be queued, so a flush will follow.
    func noteAppend(at now: Timestamp) { if hasShortTurns, appendTimes == nil { appendTimes = (now, nil) } }

    /// `ScanContext.appendTime` for a batch after `noteAppend`.
    func appendTime(of header: RecordBatchHeader) -> Timestamp {
        guard header.attributes.timestampType != .logAppendTime else {
            return scanContext.appendTime(of: header)
        }
        let time = appendTimes?.latest ?? scanContext.appendTime(of: header)
        appendTimes?.latest = time
        return time
    }

    var expiryTime: Timestamp { scanContext.expiryTime }

    var monotonicMilliseconds: UInt64 { timeSource.monotonicNanoseconds() / 1_000_000 }

    /// The scratch buffer into which batch headers are read.
    var scanBuffer: IOBuffer { scanContext.buffer }

    /// A random number of milliseconds below `limit`, for `segment.jitter.ms`.
    func nextJitter(below limit: Int64) -> Int64 {
        limit > 0 ? Int64(jitter.next() % UInt64(limit)) : 0
    }

    /// Adds a log to the logs that the next `flush` handles. A log calls this only once between two flushes.
    func noteDirty(_ log: PartitionLog) { dirtyLogs.append(log) }

    /// Removes a closed or abandoned log from the logs to flush, and from its `FileCache`.
    func forget(_ log: PartitionLog) {
        log.writer.disk.files.remove(log)
        // Do not change the list while `flush` iterates over it. Flushing a closed log does nothing.
        if !isFlushing { dirtyLogs.removeAll { $0 === log } }
    }

    // MARK: The parts of a turn

    /// Writes the queued appends of all logs, and submits the requests of the queue.
    func flush() {
        writeQueued(holdsPaced: holdsSyncs)
        submit()
    }

    private func writeQueued(holdsPaced: Bool) {
        isFlushing = true
        if dirtyLogs.count > 1 && !journals.isEmpty { stageTailAppends() }
        var (index, heldCount, pacedCount) = (0, 0, 0)
        repeat {
            // The list may grow during the loop, because an observer may append while its log is flushed.
            while index < dirtyLogs.count {
                let log = dirtyLogs[index]
                let isPaced = holdsPaced && log.writer.isPaced
                if log.writer.flush(holdsSync: holdsSyncs || isPaced) {
                    if isPaced { pacedCount += 1 }
                    dirtyLogs[heldCount] = log
                    heldCount += 1
                }
                index += 1
            }
            watchers.check()
        } while index < dirtyLogs.count
        if heldCount == 0 {
            dirtyLogs.clearForReuse()
        } else {
            dirtyLogs.removeLast(dirtyLogs.count - heldCount)
        }
        (owesSyncs, owesPacedSyncs) = (heldCount > pacedCount, pacedCount > 0)
        flushJournals()
        isFlushing = false
        appendTimes = nil
        index = 0
        while index < disks.count {
            disks[index].files.endTurn()
            disks[index].isAppending = false
            index += 1
        }
    }

    private func stageTailAppends() {
        var index = 0
        while index < dirtyLogs.count {
            dirtyLogs[index].writer.offerToJournal()
            index += 1
        }
        index = 0
        while index < journals.count {
            journals[index].stageTailAppends()
            index += 1
        }
    }

    private func flushJournals() {
        var index = 0
        while index < journals.count {
            if journals[index].isReady {
                // Entries already collect while a frame is in flight, so only bulk producers wait.
                if holdsSyncs && journals[index].mayDelay {
                    owesSyncs = true
                } else {
                    journals[index].write()
                }
            }
            index += 1
        }
    }

    /// Whether all appends whose syncs are held back have allowed a delay (`AppendOptions.mayDelaySync`).
    var mayDelaySyncs: Bool {
        dirtyLogs.allSatisfy { $0.writer.durability.mayDelaySync || $0.writer.isPaced }
            && journals.allSatisfy { !$0.isReady || $0.mayDelay }
    }

    /// When the paced syncs should start: at the next tick of any disk that has some. Lanes share the ticks.
    func nextTick(after now: UInt64) -> UInt64 {
        let schedulers = dirtyLogs.lazy.filter(\.writer.isPaced).map(\.directory.journalScheduler)
        return schedulers.map(\.tickNanoseconds).min().map { (now / $0 + 1) * $0 } ?? now
    }

    /// Starts the syncs that `holdsSyncs` has postponed.
    func syncHeld(includingPaced: Bool = true) {
        let wasHolding = exchange(&holdsSyncs, with: false)
        writeQueued(holdsPaced: !includingPaced)
        holdsSyncs = wasHolding
    }

    /// Starts the writes of the tails that are due at the monotonic time `now`.
    /// - Returns: when to call it again; nil if only an append or a completion can make one due.
    func writeDueTails(now: UInt64) -> UInt64? {
        var (index, next) = (0, UInt64.max)
        while index < journals.count {
            next = min(next, journals[index].writeDueTails(now: now) ?? .max)
            index += 1
        }
        return next == .max ? nil : next
    }

    /// Calls `then` when the threads of the disks have made the files of the new logs.
    public func afterCreations(_ then: @escaping () -> Void) {
        let isDone = { [unowned self] in disks.allSatisfy { $0.creationCount == 0 } }
        if isDone() { then() } else { watch(until: isDone, then: then) }
    }

    /// The memory that the tails of all lanes take.
    public var tailByteCount: Int { sharedJournals?.tailMemory.usedByteCount ?? 0 }

    /// The bytes that the lane's logs have written since the last call.
    func takeWrittenByteCount() -> Int { disks.reduce(0) { $0 + exchange(&$1.writtenByteCount, with: 0) } }

    /// The counts of this lane's work in `directory`, created on first use.
    func disk(of directory: LogDirectory) -> LaneDisk {
        if let known = disks.first(where: { $0.directory === directory }) { return known }
        let made = LaneDisk(directory: directory, timeSource: timeSource)
        disks.append(made)
        return made
    }

    /// This lane's side of the journal in `directory`.
    func journal(of directory: LogDirectory) -> LaneJournal? {
        if let known = journals.first(where: { $0.directory === directory }) { return known }
        guard let sharedJournals else { return nil }
        let made = LaneJournal(
            sharedJournals.journal(of: directory), on: self, tailMemory: sharedJournals.tailMemory)
        journals.append(made)
        return made
    }

    /// - Returns: whether a journal had news for this lane.
    func takeJournalNews() -> Bool {
        var (index, hasNews) = (0, false)
        while index < journals.count {
            if journals[index].takeNews() { hasNews = true }
            index += 1
        }
        return hasNews
    }

    /// What the journals have done. Each of them is listed by only one lane (thread).
    public var journalStatistics: [(path: String, statistics: JournalStatistics)] {
        journals.filter(\.isReporter).map { ($0.directory.path, $0.shared.figures.statistics) }
    }

    /// Histograms of how long the syncs of this lane (thread) took, and the writes of those journals.
    public var syncTimes: [(path: String, times: HistogramTable)] {
        disks.map { ($0.directory.path, $0.times.separated()) }
            + journals.filter(\.isReporter).map { ($0.directory.path, $0.shared.figures.writeTimes) }
    }

    /// Handles the completions of the queue and the news of the journals; see `Occasion.completions`.
    /// - Returns: the number of completions handled.
    @discardableResult
    func poll(waitNanoseconds: UInt64?) -> Int {
        let delivered = queue.poll(waitNanoseconds: waitNanoseconds) + (takeJournalNews() ? 1 : 0)
        if !dirtyLogs.isEmpty || delivered > 0 && !(journals.isEmpty && watchers.isEmpty) { flush() }
        return delivered
    }
}
