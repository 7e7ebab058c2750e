/// A leader epoch, which Raft calls a term (KIP-595). It is 0 before the first election.
public struct RaftEpoch: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible,
    ExpressibleByIntegerLiteral
{
    public let rawValue: Int32

    public init(rawValue: Int32) { self.rawValue = rawValue }
    public init(_ value: Int32) { rawValue = value }
    public init(integerLiteral value: Int32) { rawValue = value }

    /// The epoch after this one.
    public var next: RaftEpoch { RaftEpoch(rawValue + 1) }

    public static func < (left: RaftEpoch, right: RaftEpoch) -> Bool { left.rawValue < right.rawValue }

    public var description: String { String(rawValue) }
}

/// An offset in the replicated log. Equivalent to `Offset` of RecordFormat, which this module does not
/// import.
public struct RaftOffset: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible,
    ExpressibleByIntegerLiteral
{
    public let rawValue: Int64

    public init(rawValue: Int64) { self.rawValue = rawValue }
    public init(_ value: Int64) { rawValue = value }
    public init(integerLiteral value: Int64) { rawValue = value }

    public static func < (left: RaftOffset, right: RaftOffset) -> Bool { left.rawValue < right.rawValue }
    public static func + (left: RaftOffset, right: Int64) -> RaftOffset { RaftOffset(left.rawValue + right) }
    public static func - (left: RaftOffset, right: Int64) -> RaftOffset { RaftOffset(left.rawValue - right) }
    /// The number of offsets from `right` up to, not including, `left`.
    public static func - (left: RaftOffset, right: RaftOffset) -> Int64 { left.rawValue - right.rawValue }

    public var description: String { String(rawValue) }
}

/// Where a log, an epoch or a snapshot ends: the offset after its last record, and that record's epoch.
public struct OffsetAndEpoch: Hashable, Sendable, CustomStringConvertible {
    public var offset: RaftOffset
    public var epoch: RaftEpoch

    public init(offset: RaftOffset, epoch: RaftEpoch) {
        self.offset = offset
        self.epoch = epoch
    }

    /// Raft's condition for granting a vote (section 5.4.1): compared with `other`, this log ends in a higher
    /// epoch, or in the same epoch and is at least as long.
    public func isAtLeastAsUpToDate(as other: OffsetAndEpoch) -> Bool {
        epoch > other.epoch || (epoch == other.epoch && offset >= other.offset)
    }

    public var description: String { "\(offset)@\(epoch)" }
}

/// Identifies a snapshot by its end offset (exclusive) and the epoch of its last record (KIP-630).
public typealias SnapshotID = OffsetAndEpoch
