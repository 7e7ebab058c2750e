internal import Base
public import RecordFormat

/// Where a reset moves the committed offsets of a group.
public enum OffsetResetTarget: Sendable, Equatable {
    case earliest
    case latest
    case offset(Offset)
    /// The first record with this timestamp or a later one.
    case time(Timestamp)
    /// Forward by this number of offsets; back if it is negative.
    case shift(Int64)

    /// The timestamp to look up with ListOffsets; nil if the target needs none. Never negative, because
    /// brokers read such timestamps as "earliest" and "latest".
    public var lookupTimestamp: Timestamp? {
        guard case .time(let time) = self else { return nil }
        return Timestamp(max(time.rawValue, 0))
    }

    /// Whether the target counts from the committed offset, so that a partition without one is refused.
    public var isRelative: Bool { if case .shift = self { true } else { false } }

    /// Finds the new offset of one partition, which always lies within its log.
    /// - Parameters:
    ///   - committed: nil if the group has no offset.
    ///   - start: the log start offset.
    ///   - end: the high watermark, as in Kafka's tools.
    ///   - lookedUp: the leader's response for `lookupTimestamp`, which is -1 if all records are older.
    /// - Returns: nil if a response or a committed offset that the target needs is missing. The partition
    ///   must then stay as it is: a guess could skip or repeat records.
    public func change(committed: Offset?, start: Offset?, end: Offset?, lookedUp: Offset?) -> OffsetChange? {
        guard let start, let end else { return nil }
        let wanted: Offset
        switch self {
        case .earliest: wanted = start
        case .latest: wanted = end
        case .offset(let offset): wanted = offset
        case .time:
            guard let lookedUp else { return nil }
            wanted = lookedUp.rawValue < 0 ? end : lookedUp
        case .shift(let count):
            guard let committed else { return nil }
            wanted = Offset(committed.rawValue.addingSaturated(count))
        }
        func clamped(_ offset: Offset) -> Offset { min(max(offset, start), end) }
        let to = clamped(wanted)
        // Without a committed offset auto.offset.reset decides where the group would have begun.
        let distance = to.rawValue.subtractingSaturated(clamped(committed ?? to).rawValue)
        return OffsetChange(
            from: committed, to: to, repeatedCount: max(-distance, 0), skippedCount: max(distance, 0))
    }
}

/// The effect of a reset on one partition.
public struct OffsetChange: Sendable, Equatable {
    /// The committed offset; nil if there is none.
    public let from: Offset?
    public let to: Offset
    /// Records that the group reads a second time.
    public let repeatedCount: Int64
    /// Records in the log that the group never reads.
    public let skippedCount: Int64
}
