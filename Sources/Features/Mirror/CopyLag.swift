public import RecordFormat

/// How far the copy of a partition is behind. The lag in time is the age of the newest state of the source
/// that the copy has completely, so it does not depend on the timestamps of records or on the source's clock.
public struct CopyLag: Sendable {
    /// The source's high watermark when it last answered; -1 before that.
    public private(set) var sourceEnd = Offset(-1)
    private var completeTime: Duration
    /// Whether the copy has reached any end of the source. Until then the lag may be greater than `age`.
    public private(set) var isMeasured = false
    /// An earlier end of the source. It stays until it is reached, since a busy source is always ahead.
    private var mark: (end: Offset, time: Duration)?

    /// Until the copy is first complete, the lag counts from `now`.
    public init(now: Duration) { completeTime = now }

    /// Takes both ends as they were at a moment.
    public mutating func noteEnds(source: Offset, copy: Offset, at time: Duration) {
        sourceEnd = source
        if let reached = mark, copy >= reached.end {
            (completeTime, isMeasured) = (reached.time, true)
            mark = nil
        }
        if copy >= source {
            (completeTime, isMeasured) = (time, true)
            mark = nil
        } else if mark == nil {
            mark = (source, time)
        }
    }

    /// The source had nothing new until this time. Responses leave out such partitions.
    public mutating func noteUnchanged(until time: Duration) {
        if mark == nil, sourceEnd >= .zero { completeTime = max(completeTime, time) }
    }

    /// The lag in time.
    public func age(at now: Duration) -> Duration { max(now - completeTime, .zero) }
}
