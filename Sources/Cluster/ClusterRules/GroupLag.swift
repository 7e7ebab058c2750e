internal import Base
public import RecordFormat

/// How far a consumer group is behind in one partition.
public enum GroupLag {
    /// The offsets from the committed one to the end. As in Kafka's tools, deleted records count too. Unlike
    /// there, the result is never negative: a commit can lie after the end of a truncated log.
    /// - Parameter end: the high watermark, except for metrics, which count up to the last stable offset.
    public static func recordCount(committed: Offset, end: Offset) -> Int64 {
        max(end.rawValue.subtractingSaturated(committed.rawValue), 0)
    }

    /// The age of the next record that the group reads, or 0 if it has read all.
    /// - Parameter next: the timestamp of that record; nil if it could not be read.
    /// - Returns: nil if the age is unknown, also for a record without a timestamp.
    public static func milliseconds(recordCount: Int64, next: Timestamp?, now: Timestamp) -> Int64? {
        if recordCount == 0 { return 0 }
        guard let next, next.rawValue >= 0 else { return nil }
        return max(now.rawValue.subtractingSaturated(next.rawValue), 0)
    }
}
