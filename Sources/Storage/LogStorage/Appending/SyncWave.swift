internal import Base
internal import Synchronization

/// Tracks the syncs of active segments that one lane (thread) has in flight in one log directory.
///
/// A disk performs several concurrent syncs almost as fast as one, and a large sync costs no more CPU than a
/// small one. So a lane may postpone new syncs (`LogLane.holdsSyncs`) until those in flight have finished,
/// and then start them together. Each sync then covers more appends.
final class SyncWave {
    let directory: LogDirectory
    private let timeSource: any TimeSource
    /// A histogram of how long syncs took, including those of rolls.
    private(set) var times = HistogramTable(rowCount: 1, bounds: HistogramTable.durations)
    /// The number of active-segment syncs in flight.
    var count = 0 {
        didSet {
            syncs.note(count - oldValue)
            directory.appendSyncCount.add(count - oldValue, ordering: .relaxed)
        }
    }
    /// Whether postponed syncs may start during the current flush.
    var isReleased = false
    /// The files and directories that stay open until the syncs of rolls and new logs have completed.
    var heldFileCount = 0 { didSet { syncs.note(heldFileCount - oldValue) } }
    /// Whether the lane has appended in this turn and not flushed yet. It may be blocked in a write.
    var isAppending = false {
        didSet {
            if isAppending != oldValue { appends.note(isAppending ? 1 : -1) }
        }
    }
    private let syncs: DiskActivity.Meter
    private let appends: DiskActivity.Meter

    /// Beyond this many, the lane does such syncs itself: a burst must not use up the file descriptors.
    static let heldFileLimit = 4096

    init(directory: LogDirectory, timeSource: any TimeSource) {
        self.directory = directory
        self.timeSource = timeSource
        syncs = directory.activity.makeMeter()
        appends = directory.activity.makeMeter()
    }

    /// The monotonic time in nanoseconds, taken at the start of a sync to measure its duration.
    var now: UInt64 { timeSource.monotonicNanoseconds() }

    /// Records the duration of a finished sync in `times`.
    func noteSync(since start: UInt64) { times.record(Int(now - start), row: 0) }
}
