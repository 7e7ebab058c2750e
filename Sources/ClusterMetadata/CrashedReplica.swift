public import RecordFormat

/// The end of a replica's log, ordered by epoch and then by offset. Of two logs, the one with the greater end
/// has all committed records of the other.
public struct LogEnd: Hashable, Comparable, Sendable {
    /// The leader epoch of the last record.
    public let epoch: LeaderEpoch
    public let offset: Offset

    public init(epoch: LeaderEpoch, offset: Offset) {
        self.epoch = epoch
        self.offset = offset
    }

    public static func < (left: LogEnd, right: LogEnd) -> Bool {
        left.epoch == right.epoch ? left.offset < right.offset : left.epoch < right.epoch
    }
}

/// An eligible leader replica whose broker has crashed since it was in the ISR. It has all committed records
/// unless its disk lost synced data, which only a comparison with another replica can reveal.
public struct CrashedReplica: Hashable, Sendable {
    public let nodeID: Int32
    /// The end of the replica's log. Nil until the broker has reported it, and while the partition has a
    /// leader.
    public var logEnd: LogEnd?

    public init(nodeID: Int32, logEnd: LogEnd? = nil) {
        self.nodeID = nodeID
        self.logEnd = logEnd
    }
}
