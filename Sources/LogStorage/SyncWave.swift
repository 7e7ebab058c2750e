internal import Base

/// Tracks the syncs of active segments that one lane has in flight in one log directory.
///
/// A disk performs several concurrent syncs almost as fast as one, and a sync's CPU cost does not depend on
/// its size. So postponed syncs (`LogLane.holdsSyncs`) start together once the previous ones have finished;
/// by then more appends share them.
final class SyncWave {
    let directory: LogDirectory
    private let timeSource: any TimeSource
    /// A one-row histogram of sync durations, including the syncs of rolled segments.
    private(set) var times = HistogramTable(rowCount: 1, bounds: HistogramTable.durations)
    /// The number of active-segment syncs in flight.
    var count = 0
    /// Whether postponed syncs may start during the current flush.
    var isReleased = false

    init(directory: LogDirectory, timeSource: any TimeSource) {
        self.directory = directory
        self.timeSource = timeSource
    }

    /// The monotonic time in nanoseconds, taken at the start of a sync to measure its duration.
    var now: UInt64 { timeSource.monotonicNanoseconds() }

    /// Records the duration of a finished sync in `times`.
    func noteSync(since start: UInt64) { times.record(Int(now - start), row: 0) }
}
