public import RecordFormat

/// The segment that retention deletes next: the oldest one.
public struct NextDeletion: Sendable, Equatable {
    public let baseOffset: Offset
    /// The offset after the segment's last record.
    public let endOffset: Offset
    public let byteCount: Int64
    /// The segment's largest record timestamp. If its records have none, the time when its file was last
    /// written.
    public let newestMilliseconds: Int64
    /// The time at which all records of the segment will have exceeded `retention.ms`; nil if they never
    /// will.
    public let milliseconds: Int64?
    /// The bytes that can be appended before `retention.bytes` deletes the segment; nil if unlimited.
    public let remainingByteCount: Int64?
}

extension NextDeletion {
    /// Nil without limits.
    /// - Parameter laterByteCount: the size of the segments after this one.
    public init?(
        _ offsets: Range<Offset>, byteCount: Int64, newestMilliseconds: Int64, laterByteCount: Int64,
        _ limits: RetentionLimits
    ) {
        let (time, size) = (limits.milliseconds, limits.byteCount)
        guard time >= 0 || size >= 0 else { return nil }
        let (due, isNever) = newestMilliseconds.addingReportingOverflow(time)
        self.init(
            baseOffset: offsets.lowerBound, endOffset: offsets.upperBound, byteCount: byteCount,
            newestMilliseconds: newestMilliseconds, milliseconds: time < 0 || isNever ? nil : due,
            remainingByteCount: size < 0 ? nil : max(size - laterByteCount, 0))
    }
}
