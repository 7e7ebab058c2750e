public import Base
internal import RecordFormat
public import SystemIO

/// How appends are written to the segment file and synced.
public enum AppendMethod: String, Sendable, CaseIterable {
    /// pwritev on the lane's thread; then, if requested, one shared fdatasync through the append queue.
    case direct
    /// One write linked with an fdatasync, both through the append queue and shared by all waiting appends.
    case queued
}

/// The state shared by the logs of one lane: append queue, clock, scratch memory and the logs to flush.
///
/// A lane and all its logs are used by one thread at a time. In a typical turn the lane calls
/// `PartitionLog.append…` for each request, then `flush` once, then `poll` when idle. A caller that sets
/// `holdsSyncs` must call `syncHeld` when it expects no more appends.
public final class LogLane {
    public let queue: any AppendQueue
    public let timeSource: any TimeSource
    public let road: AppendMethod
    let scanContext: ScanContext
    private var jitter: SeededGenerator
    private var dirtyLogs: [PartitionLog] = []
    private var isFlushing = false
    /// While true, `AppendMethod.direct` writes appends but postpones syncs of active segments, so that
    /// further appends can share them. The caller must call `syncHeld` soon.
    public var holdsSyncs = false
    /// Whether a postponed sync is not waiting for other syncs in flight, so that `syncHeld` would start it.
    public private(set) var owesSyncs = false
    /// Whether any log has a postponed sync.
    public private(set) var holdsBack = false
    private var waves: [SyncWave] = []
    /// True while a thread other than the append queue's own runs the lane. Requests are then queued, but not
    /// submitted or waited for. Only allowed for appends and reads, and if no request was pending before.
    public var isQueueAway = false

    /// Creates a lane without logs.
    /// - Parameter seed: seeds the random jitter that spreads segment rolls over time.
    public init(
        queue: any AppendQueue, timeSource: any TimeSource, road: AppendMethod = .direct, seed: UInt64 = 0
    ) {
        self.queue = queue
        self.timeSource = timeSource
        self.road = road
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

    /// Remembers a log that has something to flush; each log calls once per turn.
    func noteDirty(_ log: PartitionLog) { dirtyLogs.append(log) }

    /// Removes a closed or abandoned log from the logs to flush.
    func forget(_ log: PartitionLog) {
        // A running flush is iterating over the list; it will reach this log and do nothing.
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
        isFlushing = false
        if !isQueueAway && queue.pendingCount > 0 { queue.submit() }
    }

    /// Updates `holdsBack` and `owesSyncs` after a flush, when `dirtyLogs` has only logs with a postponed
    /// sync.
    private func noteHeld() {
        holdsBack = !dirtyLogs.isEmpty
        owesSyncs = dirtyLogs.contains { $0.commit.wave.count == 0 }
    }

    /// Whether all appends whose syncs are held back have allowed a delay (`AppendOptions.mayDelaySync`).
    public var mayDelaySyncs: Bool { dirtyLogs.allSatisfy { $0.commit.mayDelaySync } }

    /// Starts the syncs that `holdsSyncs` has postponed.
    /// - Parameter waits: if true, skips log directories in which this lane has syncs in flight, so that
    ///   their postponed syncs can start together afterwards.
    public func syncHeld(afterOthers waits: Bool) {
        for wave in waves { wave.isReleased = !waits || wave.count == 0 }
        flush()
        for wave in waves { wave.isReleased = false }
    }

    /// The tracker of this lane's syncs in `directory`, created on first use.
    func wave(of directory: LogDirectory) -> SyncWave {
        if let known = waves.first(where: { $0.directory === directory }) { return known }
        let made = SyncWave(directory: directory, timeSource: timeSource)
        waves.append(made)
        return made
    }

    /// A one-row histogram of this lane's sync durations for each log directory.
    public var syncTimes: [(path: String, times: HistogramTable)] {
        waves.map { ($0.directory.path, $0.times.separated()) }
    }

    /// Delivers completions, waiting up to `waitNanoseconds` for the first when some are due (nil: without
    /// limit).
    /// - Returns: the number of completions delivered.
    @discardableResult
    public func poll(waitNanoseconds: UInt64?) -> Int {
        let delivered = queue.poll(waitNanoseconds: waitNanoseconds)
        if !dirtyLogs.isEmpty { flush() }
        return delivered
    }
}
