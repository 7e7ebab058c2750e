/// Why records leave a log. The reason alone decides whether they are deleted or set aside.
///
/// The raw values are stored in the names of set-aside folders, so they must not change.
public enum RemovalReason: UInt8, Sendable, CaseIterable {
    // Reasons to delete.

    /// The records are below the log start offset, by retention, DeleteRecords or an eviction to the bucket.
    case retention = 1
    case compaction = 2
    /// The controller has deleted the topic, or has taken the replica off this broker.
    case deletedReplica = 3
    /// Another file of this node has the records.
    case otherCopy = 4
    /// The bytes are no whole batch: unused space, or a write that has failed or was interrupted.
    case neverAcknowledged = 5
    /// Set-aside records have reached a bound, or an operator has discarded them.
    case discarded = 6

    // Ordinary events. The records are set aside in case the decision was wrong.

    /// A running follower has records above the high watermark that its new leader lacks.
    case leaderChange = 16
    /// Any other log has records that its leader or source lacks, and that are not known to be committed.
    case divergence = 17
    /// Batches follow a write that a power failure has interrupted.
    case tornWrite = 18
    /// Another copy replaces the records, and may differ from them.
    case freshCopy = 19
    /// An operator has given up the damaged records of the segment.
    case giveUp = 20
    /// The file was found in a log to which it does not belong.
    case leftover = 21
    /// The journal has entries for a log or a segment that was deleted.
    case unreplayed = 22
    /// The leader's log starts after records that this replica's retention would keep.
    case laterStart = 26

    // Losses. The records are set aside, and health reports them.

    /// The leader lacks committed records.
    case shorterLeader = 32
    /// After a crash, a log is cut at damage that no interrupted write explains.
    case damagedTail = 33
    /// The only copy of a log ends before records that it has committed.
    case missingEnd = 34
    /// Frames of the journal that were durable are damaged or missing.
    case damagedJournal = 35
    /// After a crash, a whole segment is missing that the records follow, or into which the journal has to
    /// write.
    case missingSegment = 36
    /// A range that was given up has intact batches, whose place in the log nothing confirms.
    case amidDamage = 37
    /// Another broker has used the log without the records that only a journal had.
    case skippedJournal = 38
    /// The only replica has begun anew, because its log directory was replaced.
    case missingVolume = 40
    /// A replica leads with a log directory that is older than the end of its broker's last run.
    case olderVolume = 41
    /// A replica that was out of sync leads, because those in sync were absent or had other volumes.
    case staleLeader = 42
    /// The partition has begun anew while a volume was missing, and that volume is back. This is the whole
    /// log that does not go on.
    case secondLog = 43
    /// The quorum was recovered from one node, which may have lacked the latest metadata.
    case recoveredQuorum = 44
    /// The metadata tell of a report that was on a disk which is gone.
    case earlierLoss = 45

    /// Whether the records are on another volume, if anywhere. The folder is only a report.
    public var isOfVolume: Bool {
        [.missingVolume, .olderVolume, .staleLeader, .recoveredQuorum, .earlierLoss].contains(self)
    }

    var setsAside: Bool { rawValue >= Self.leaderChange.rawValue }

    /// Whether acknowledged records are believed to be missing from the log afterwards.
    var isLoss: Bool { rawValue >= Self.shorterLeader.rawValue }

    /// Whether set-aside records are durable before they leave the log. After a change of leaders producers
    /// wait for the truncation, so that copy is synced later, together with its `SetAsideSummary`.
    var syncsAtOnce: Bool { self != .leaderChange }

    /// The name in files, logs and commands, such as `shorter-leader`.
    public var name: String { "\(self)".map { $0.isUppercase ? "-\($0.lowercased())" : "\($0)" }.joined() }
}
