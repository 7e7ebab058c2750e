public import Base
internal import RecordFormat
public import SystemIO

/// How appends are written to the segment file and synced.
public enum AppendMethod: String, Sendable, CaseIterable {
    /// The thread that owns the log writes with pwritev. If a sync is needed, one asynchronous fdatasync
    /// follows for all waiting appends.
    case direct
    /// The write and the fdatasync after it are both asynchronous. All waiting appends share one such pair.
    case queued
}

/// The state shared by all logs of one lane (an event-loop thread that owns partitions): the queue for
/// asynchronous I/O, the clock, scratch memory and the list of logs to flush.
///
/// This object and its logs are used by one thread at a time. In each event-loop iteration, the thread
/// appends to its logs, calls `flush` once, and calls `poll` when it is idle. A caller that sets `holdsSyncs`
/// must call `syncHeld` when it expects no more appends.
public final class LogLane {
    public let queue: any AppendQueue
    public let timeSource: any TimeSource
    public let appendMethod: AppendMethod
    let scanContext: ScanContext
    private var jitter: SeededGenerator
    private var dirtyLogs: [PartitionLog] = []
    private var isFlushing = false
    /// While true, `AppendMethod.direct` writes appends but postpones syncs of active segments, so that
    /// further appends can share them. The caller must call `syncHeld` soon.
    public var holdsSyncs = false
    /// Whether `syncHeld` would start a sync now. True if a log has a postponed sync and this lane (thread)
    /// has no sync in flight in that log's directory.
    public private(set) var owesSyncs = false
    /// Whether any log has a postponed sync.
    public private(set) var holdsBack = false
    private var waves: [SyncWave] = []
    private let sharedJournals: Journals?
    /// Is called on any thread when a journal has news, and must bring about a call of `poll`. Set it before
    /// the first log is added.
    public var wake: @Sendable () -> Void = {}
    /// One for each log directory with logs that may use it.
    private(set) var journals: [LaneJournal] = []
    /// Whether postponed writes of journals may start during the current flush.
    private var releasesJournals = false
    /// True while the logs are used by a thread that does not own `queue`. That thread may add I/O requests
    /// to the queue, but may not submit them or wait for them. It may only append and read, and may only take
    /// over while no request is pending.
    public var isQueueAway = false

    /// Creates a lane without logs.
    /// - Parameters:
    ///   - journals: without them, logs always sync their segments.
    ///   - seed: seeds the random jitter that spreads segment rolls over time.
    public init(
        queue: any AppendQueue, timeSource: any TimeSource, appendMethod: AppendMethod = .direct,
        journals: Journals? = nil, seed: UInt64 = 0
    ) {
        sharedJournals = journals
        self.queue = queue
        self.timeSource = timeSource
        self.appendMethod = appendMethod
        scanContext = ScanContext(timeSource: timeSource)
        jitter = SeededGenerator(seed: seed)
        dirtyLogs.reserveCapacity(64)
    }

    var now: Timestamp { scanContext.now }

    var monotonicMilliseconds: UInt64 { timeSource.monotonicNanoseconds() / 1_000_000 }

    /// The scratch buffer into which batch headers are read.
    var scanBuffer: IOBuffer { scanContext.buffer }

    /// A random number of milliseconds below `limit`, for `segment.jitter.ms`.
    func nextJitter(below limit: Int64) -> Int64 {
        limit > 0 ? Int64(jitter.next() % UInt64(limit)) : 0
    }

    /// Adds a log to the logs that the next `flush` handles. A log calls this only once between two flushes.
    func noteDirty(_ log: PartitionLog) { dirtyLogs.append(log) }

    /// Removes a closed or abandoned log from the logs to flush.
    func forget(_ log: PartitionLog) {
        // Do not change the list while `flush` iterates over it. Flushing a closed log does nothing.
        if !isFlushing { dirtyLogs.removeAll { $0 === log } }
    }

    /// Writes or submits the queued appends of all logs. With `AppendMethod.direct` they are written on
    /// return.
    public func flush() {
        // The list may grow during the loop, because an observer may append while its log is flushed.
        isFlushing = true
        var index = 0
        var heldCount = 0
        while index < dirtyLogs.count {
            let log = dirtyLogs[index]
            if log.flush(holdsSync: holdsSyncs && !log.commit.wave.isReleased) {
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
        noteHeld()
        flushJournals()
        isFlushing = false
        if !isQueueAway && queue.pendingCount > 0 { queue.submit() }
        index = 0
        while index < waves.count {
            waves[index].isAppending = false
            index += 1
        }
    }

    /// Updates the flags that say whether syncs are postponed. Called at the end of a flush, when only the
    /// logs with a postponed sync remain in `dirtyLogs`.
    private func noteHeld() {
        holdsBack = !dirtyLogs.isEmpty
        owesSyncs = dirtyLogs.contains { $0.commit.wave.count == 0 }
    }

    private func flushJournals() {
        var index = 0
        while index < journals.count {
            if journals[index].isReady {
                // Entries already collect while a frame is in flight, so only a stream is worth waiting for.
                if holdsSyncs && !releasesJournals && journals[index].mayDelay {
                    holdsBack = true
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
        dirtyLogs.allSatisfy { $0.commit.mayDelaySync } && journals.allSatisfy { !$0.isReady || $0.mayDelay }
    }

    /// Starts the syncs that `holdsSyncs` has postponed.
    /// - Parameter waits: if true, skips log directories in which this lane has syncs in flight, so that
    ///   their postponed syncs can start together afterwards.
    public func syncHeld(afterOthers waits: Bool) {
        for wave in waves { wave.isReleased = !waits || wave.count == 0 }
        releasesJournals = true
        flush()
        releasesJournals = false
        for wave in waves { wave.isReleased = false }
    }

    /// The tracker of this lane's syncs in `directory`, created on first use.
    func wave(of directory: LogDirectory) -> SyncWave {
        if let known = waves.first(where: { $0.directory === directory }) { return known }
        let made = SyncWave(directory: directory, timeSource: timeSource)
        waves.append(made)
        return made
    }

    /// This lane's side of the journal in `directory`.
    func journal(of directory: LogDirectory) -> LaneJournal? {
        if let known = journals.first(where: { $0.directory === directory }) { return known }
        guard let shared = sharedJournals?.journal(of: directory) else { return nil }
        let made = LaneJournal(shared, on: self)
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
        waves.map { ($0.directory.path, $0.times.separated()) }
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
