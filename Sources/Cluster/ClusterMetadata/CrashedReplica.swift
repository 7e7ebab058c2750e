public import RecordFormat

/// The position at which a replica's log ends. Positions compare by leader epoch, then by offset. Of two
/// replicas, the one with the greater position has every committed record that the other has.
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

/// A replica that is eligible to become leader (KIP-966), but whose broker has crashed since the replica was
/// last in the ISR. The replica has all committed records, unless its disk has lost synced data. Such a loss
/// can be detected only by comparing its log with another replica's.
public struct CrashedReplica: Hashable, Sendable {
    public let nodeID: Int32
    /// Where the replica's log ends, as reported by its broker. Nil if the broker has not reported it yet, or
    /// if the partition has a leader.
    public var logEnd: LogEnd?

    public init(nodeID: Int32, logEnd: LogEnd? = nil) {
        self.nodeID = nodeID
        self.logEnd = logEnd
    }
}
