public import RecordFormat

/// Where the log of a replica ends. Of two logs, the greater one has all committed records of the other.
public struct LogEnd: Hashable, Comparable, Sendable {
    /// Of the last record.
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

/// An eligible leader whose broker has crashed since it was in sync. It has all committed records unless its
/// disk has lost some that were synced, which only a comparison with another replica shows.
public struct CrashedReplica: Hashable, Sendable {
    public let nodeID: Int32
    /// Nil until the broker has reported it, and while the partition has a leader.
    public var logEnd: LogEnd?

    public init(nodeID: Int32, logEnd: LogEnd? = nil) {
        self.nodeID = nodeID
        self.logEnd = logEnd
    }
}
