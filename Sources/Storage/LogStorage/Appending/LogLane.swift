public import Base
internal import RecordFormat
public import SystemIO

/// The state shared by all logs of one lane (an event-loop thread that owns partitions): the queue for
/// asynchronous I/O, the clock, scratch memory and the list of logs to flush.
///
/// This object and its logs are used by one thread at a time. In each event-loop iteration, the thread
/// appends to its logs, calls `flush` once, and calls `poll` when it is idle. A caller that sets `holdsSyncs`
/// must call `syncHeld` when it expects no more appends. One that defers writes must call `writeDueTails`.
public final class LogLane {
    public let queue: any AppendQueue
    public let timeSource: any TimeSource
    let scanContext: ScanContext
    /// When a batch was last refused for its timestamp, and by how many milliseconds that was ahead. For any
    /// thread.
    public var refusedTimestamp: Locked<(time: Int64, lead: Int64)?> { scanContext.refusedTimestamp }
    private var jitter: SeededGenerator
    private var dirtyLogs: [PartitionLog] = []
    private var isFlushing = false
    /// While true, `flush` writes appends but postpones syncs of active segments, so that
    /// further appends can share them. The caller must call `syncHeld` soon.
    public var holdsSyncs = false
    /// Whether a sync or a write of a journal is postponed.
    public private(set) var owesSyncs = false
    /// Whether postponed syncs wait for `nextTick`. `owesSyncs` does not include them.
    public private(set) var owesPacedSyncs = false
    private var disks: [LaneDisk] = []
    private let sharedJournals: Journals?
    /// Is called on any thread when a journal has news, and must bring about a call of `poll`. Set it before
    /// the first log is added.
    public var wake: @Sendable () -> Void = {}
    /// One for each log directory with logs that may use it.
    private(set) var journals: [LaneJournal] = []
    /// True while the logs are used by a thread that does not own `queue`. That thread may add I/O requests
    /// to the queue, but may not submit them or wait for them. It may only append and read, and may only take
    /// over while no request is pending.
    public var isQueueAway = false

    /// Creates a lane without logs.
    /// - Parameters:
    ///   - journals: without them, logs always sync their segments.
    ///   - seed: seeds the random jitter that spreads segment rolls over time.
    public init(
        queue: any AppendQueue, timeSource: any TimeSource, journals: Journals? = nil, seed: UInt64 = 0
    ) {
        sharedJournals = journals
        self.queue = queue
        self.timeSource = timeSource
        scanContext = ScanContext(timeSource: timeSource)
        jitter = SeededGenerator(seed: seed)
        dirtyLogs.reserveCapacity(64)
    }

    var now: Timestamp { scanContext.now }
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
        log.commit.disk.files.remove(log)
        // Do not change the list while `flush` iterates over it. Flushing a closed log does nothing.
        if !isFlushing { dirtyLogs.removeAll { $0 === log } }
    }

    /// Writes the queued appends of all logs.
    public func flush() { flush(holdsPaced: holdsSyncs) }

    private func flush(holdsPaced: Bool) {
        // The list may grow during the loop, because an observer may append while its log is flushed.
        isFlushing = true
        var index = 0
        var (heldCount, pacedCount) = (0, 0)
        while index < dirtyLogs.count {
            let log = dirtyLogs[index]
            let isPaced = holdsPaced && log.commit.isPaced
            if log.flush(holdsSync: holdsSyncs || isPaced) {
                if isPaced { pacedCount += 1 }
                dirtyLogs[heldCount] = log
                heldCount += 1
            }
            index += 1
        }
        if heldCount == 0 {
            dirtyLogs.clearForReuse()
        } else {
            dirtyLogs.removeLast(dirtyLogs.count - heldCount)
        }
        (owesSyncs, owesPacedSyncs) = (heldCount > pacedCount, pacedCount > 0)
        flushJournals()
        isFlushing = false
        index = 0
        while index < disks.count {
            disks[index].files.endTurn()
            index += 1
        }
        if !isQueueAway && queue.pendingCount > 0 { queue.submit() }
        index = 0
        while index < disks.count {
            disks[index].isAppending = false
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
    public var mayDelaySyncs: Bool {
        dirtyLogs.allSatisfy { $0.commit.mayDelaySync || $0.commit.isPaced }
            && journals.allSatisfy { !$0.isReady || $0.mayDelay }
    }

    /// When the paced syncs should start: at the next tick of any disk that has some. Lanes share the ticks.
    public func nextTick(after now: UInt64) -> UInt64 {
        let intervals = dirtyLogs.lazy.filter(\.commit.isPaced).map(\.directory.scheduler.tickNanoseconds)
        return intervals.min().map { (now / $0 + 1) * $0 } ?? now
    }

    /// Starts the syncs that `holdsSyncs` has postponed.
    public func syncHeld(includingPaced: Bool = true) {
        let wasHolding = exchange(&holdsSyncs, with: false)
        flush(holdsPaced: !includingPaced)
        holdsSyncs = wasHolding
    }

    /// Starts the writes of the tails that are due at the monotonic time `now`.
    /// - Returns: when to call it again; nil if only an append or a completion can make one due.
    public func writeDueTails(now: UInt64) -> UInt64? {
        var (index, next) = (0, UInt64.max)
        let pendingCount = queue.pendingCount
        while index < journals.count {
            next = min(next, journals[index].writeDueTails(now: now) ?? .max)
            index += 1
        }
        if !isQueueAway && queue.pendingCount > pendingCount { queue.submit() }
        return next == .max ? nil : next
    }

    /// The memory that the tails of all lanes take.
    public var tailByteCount: Int { sharedJournals?.tailMemory.usedByteCount ?? 0 }

    /// The counts of this lane's work in `directory`, created on first use.
    func disk(of directory: LogDirectory) -> LaneDisk {
        if let known = disks.first(where: { $0.directory === directory }) { return known }
        let made = LaneDisk(directory: directory, timeSource: timeSource)
        made.offloadsWrites = queue.offloadsWrites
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

    /// Handles completed asynchronous writes and syncs. If some are in flight but none has completed, waits
    /// up to `waitNanoseconds` (nil: without limit).
    /// - Returns: the number of completions handled.
    @discardableResult
    public func poll(waitNanoseconds: UInt64?) -> Int {
        let delivered = queue.poll(waitNanoseconds: waitNanoseconds) + (takeJournalNews() ? 1 : 0)
        if !dirtyLogs.isEmpty || delivered > 0 && !journals.isEmpty { flush() }
        return delivered
    }
}
