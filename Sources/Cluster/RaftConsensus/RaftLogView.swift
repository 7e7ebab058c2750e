internal import Base

/// The sequence number of a change to the Raft log (append, truncation or reset). The code that writes the
/// log passes the number back to the node to report that the change is synced.
public struct LogTicket: Hashable, Comparable, Sendable {
    public let number: UInt64

    init(_ number: UInt64) { self.number = number }

    public static func < (left: LogTicket, right: LogTicket) -> Bool { left.number < right.number }
}

/// A voter set, and the offset of the record that established it.
public struct VotersAt: Hashable, Sendable {
    public var offset: RaftOffset
    public var quorum: Quorum

    public init(offset: RaftOffset, quorum: Quorum) {
        self.offset = offset
        self.quorum = quorum
    }
}

/// The result of comparing a follower's fetch offset and last fetched epoch with the leader's log.
public enum FetchPlace: Hashable, Sendable {
    /// The logs match up to the fetch offset.
    case agrees
    /// The logs diverge. The value is the leader's latest epoch that is not above the follower's last epoch,
    /// with that epoch's end offset on the leader. The logs match at most up to this offset.
    case diverges(OffsetAndEpoch)
    /// The follower needs records from before the log start offset, so it must fetch a snapshot.
    case belowStart
}

/// A Raft node's summary of its log: the start and end offsets, the start of each epoch, and the voter sets.
/// It does not hold the records. The summary includes every change that the node has requested, even if the
/// change is not on disk yet. `syncedEndOffset` tells how much is on stable storage.
public struct RaftLogView: Hashable, Sendable {
    /// The log start offset. Earlier records are covered by the snapshot.
    public private(set) var startOffset: RaftOffset
    /// The offset that the next record gets.
    public private(set) var endOffset: RaftOffset
    /// All records before this offset are on stable storage.
    public private(set) var syncedEndOffset: RaftOffset
    /// The latest snapshot.
    public private(set) var snapshot: SnapshotID?
    /// The epochs in the log, each with its start offset, in ascending order. The first entry is special: its
    /// epoch is that of the last record before the log start offset.
    private(set) var epochs: [OffsetAndEpoch]
    /// The voter sets by ascending offset. The first is the one in effect at the log start offset.
    private(set) var votersHistory: [VotersAt]
    /// The log changes that are not known to be synced yet, each with the log end offset that it resulted in.
    /// A truncation lowers these offsets, so that a sync reported later does not count truncated records.
    private(set) var unsynced: [Unsynced] = []
    private var lastTicket = LogTicket(0)

    struct Unsynced: Hashable, Sendable {
        let ticket: LogTicket
        var endOffset: RaftOffset
    }

    /// Creates the view of a log found at start-up. The whole log must be on stable storage.
    ///
    /// - Parameters:
    ///   - start: the log start offset and the epoch of the record before it; 0 and 0 for a complete log.
    ///   - epochStarts: the first offset of each epoch in the log, ascending.
    ///   - voters: the voter set of the snapshot or the configuration, followed by those in the log.
    public init(
        start: OffsetAndEpoch = OffsetAndEpoch(offset: 0, epoch: 0), epochStarts: [OffsetAndEpoch] = [],
        endOffset: RaftOffset = 0, snapshot: SnapshotID? = nil, voters: [VotersAt] = []
    ) {
        invariant(
            zip(epochStarts, epochStarts.dropFirst()).allSatisfy {
                $0.epoch < $1.epoch && $0.offset <= $1.offset
            }, "epochs do not ascend: \(epochStarts)")
        invariant(endOffset >= start.offset, "the log ends at \(endOffset) before its start \(start)")
        startOffset = start.offset
        self.endOffset = endOffset
        syncedEndOffset = endOffset
        self.snapshot = snapshot
        epochs = [start] + epochStarts.filter { $0.epoch > start.epoch }
        votersHistory = voters
        if votersHistory.isEmpty { votersHistory = [VotersAt(offset: start.offset - 1, quorum: Quorum([]))] }
    }

    /// The end of the log and the epoch of its last record.
    public var end: OffsetAndEpoch {
        OffsetAndEpoch(offset: endOffset, epoch: epochs.last?.epoch ?? 0)
    }

    /// Whether all requested log changes are on stable storage.
    public var isSynced: Bool { unsynced.isEmpty }

    /// The current voter set: the one appended last, even if it is not committed yet.
    public var voters: VotersAt {
        guard let last = votersHistory.last else { invariantFailed("the log has no voters") }
        return last
    }

    /// The last voter set established before `offset`, or the oldest known one if there is none.
    public func voters(before offset: RaftOffset) -> Quorum {
        (votersHistory.last { $0.offset < offset } ?? votersHistory[0]).quorum
    }

    /// The last voter set established before `offset`, followed by all later voter sets.
    public func quorums(notBelow offset: RaftOffset) -> [Quorum] {
        let first = votersHistory.lastIndex { $0.offset < offset } ?? 0
        return votersHistory[first...].map(\.quorum)
    }

    /// Returns the latest epoch in the log that is not above `epoch`, and the offset at which that epoch
    /// ends. If all epochs in the log are higher, returns the log start offset and epoch 0.
    public func endOffset(of epoch: RaftEpoch) -> OffsetAndEpoch {
        guard let index = epochs.lastIndex(where: { $0.epoch <= epoch }) else {
            return OffsetAndEpoch(offset: startOffset, epoch: 0)
        }
        let end = index + 1 < epochs.count ? epochs[index + 1].offset : endOffset
        return OffsetAndEpoch(offset: end, epoch: epochs[index].epoch)
    }

    /// Checks whether a follower's log that ends at `other` matches this log, diverges or needs a snapshot.
    public func place(of other: OffsetAndEpoch) -> FetchPlace {
        if other.offset < startOffset || other.epoch < epochs[0].epoch { return .belowStart }
        let end = endOffset(of: other.epoch)
        return end.epoch == other.epoch && end.offset >= other.offset ? .agrees : .diverges(end)
    }

    // MARK: Changes

    private mutating func ticket() -> LogTicket {
        lastTicket = LogTicket(lastTicket.number + 1)
        unsynced.append(Unsynced(ticket: lastTicket, endOffset: endOffset))
        return lastTicket
    }

    /// Records that batches are appended, with the epochs and voter sets that they start.
    mutating func append(_ batches: [RaftBatch]) -> LogTicket {
        for batch in batches {
            invariant(
                batch.baseOffset == endOffset && batch.recordCount > 0 && batch.epoch >= end.epoch,
                "batch \(batch.baseOffset)+\(batch.recordCount)@\(batch.epoch) does not follow \(end)")
            if batch.epoch > end.epoch {
                epochs.append(OffsetAndEpoch(offset: batch.baseOffset, epoch: batch.epoch))
            }
            if let quorum = batch.voters {
                votersHistory.append(VotersAt(offset: batch.baseOffset, quorum: quorum))
            }
            endOffset = batch.endOffset
        }
        return ticket()
    }

    /// Truncates the log summary to `offset`, and drops the epochs and voter sets from there on.
    /// - Parameter keepingVoters: keeps the truncated voter sets. That is unsafe, and only for tests.
    mutating func truncate(to offset: RaftOffset, keepingVoters: Bool = false) -> LogTicket {
        invariant(offset >= startOffset, "cannot cut the log at \(offset), before its start \(startOffset)")
        endOffset = min(endOffset, offset)
        syncedEndOffset = min(syncedEndOffset, offset)
        for index in unsynced.indices { unsynced[index].endOffset = min(unsynced[index].endOffset, offset) }
        while epochs.count > 1, let last = epochs.last, last.offset >= offset { epochs.removeLast() }
        if !keepingVoters {
            while votersHistory.count > 1, let last = votersHistory.last, last.offset >= offset {
                votersHistory.removeLast()
            }
        }
        return ticket()
    }

    /// Resets the view to an empty log that starts at the end of the snapshot.
    mutating func reset(to id: SnapshotID, voters: Quorum) -> LogTicket {
        startOffset = id.offset
        endOffset = id.offset
        syncedEndOffset = id.offset
        snapshot = id
        epochs = [id]
        votersHistory = [VotersAt(offset: id.offset - 1, quorum: voters)]
        for index in unsynced.indices { unsynced[index].endOffset = id.offset }
        return ticket()
    }

    /// Records a new snapshot. Returns false, and changes nothing, if it is not newer than the current one.
    mutating func noteSnapshot(_ id: SnapshotID) -> Bool {
        if let snapshot, id.offset <= snapshot.offset { return false }
        snapshot = id
        return true
    }

    /// Advances the log start offset to `offset`, which must not exceed the snapshot's end offset.
    mutating func deleteRecords(before offset: RaftOffset) {
        while epochs.count > 1, epochs[1].offset < offset { epochs.removeFirst() }
        epochs[0].offset = max(epochs[0].offset, offset)
        while votersHistory.count > 1, votersHistory[1].offset < offset { votersHistory.removeFirst() }
        startOffset = offset
    }

    /// Marks the log change with the sequence number `ticket`, and all earlier changes, as synced. Advances
    /// `syncedEndOffset` accordingly.
    /// - Parameter ignoringCuts: counts the whole log as synced, even records that replaced truncated ones.
    ///   That is unsafe, and only for tests.
    mutating func synced(_ ticket: LogTicket, ignoringCuts: Bool = false) {
        while let first = unsynced.first, first.ticket <= ticket {
            syncedEndOffset = ignoringCuts ? endOffset : max(syncedEndOffset, first.endOffset)
            unsynced.removeFirst()
        }
    }
}
