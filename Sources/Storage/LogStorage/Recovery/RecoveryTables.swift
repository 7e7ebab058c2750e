internal import RecordFormat

// The rules of recovery, as three tables that the code evaluates. A test checks that exactly one row applies
// to each combination of facts.
//
// The rules follow from what a crash can leave on disk:
//
// - A batch, its index entries and the producer snapshot may reach the disk in any order. Each may be whole,
//   partly written or missing. So recovery checks everything at or above the recovery point. Everything below
//   it was synced before the recovery point was checkpointed.
// - A segment file may continue after its last batch, with preallocated zeros or with old batches of a reused
//   file (their offsets are below the segment's base offset). Both mark the end of the log and are not
//   damage.
// - Compaction writes and syncs `.cleaned` files, renames them to `.swap`, removes the old segments, and
//   gives the new files their final names. So recovery discards a `.cleaned` file as unfinished. A `.swap`
//   log file is complete, and recovery removes the old segments that it covers.
// - Deleting a segment first renames its files to `.deleted`, beginning with the log file. So a segment
//   without a log file counts as deleted, even if its indexes remain.

/// The action that recovery takes for a file in a partition directory.
enum FileAction: Equatable, Sendable {
    case keep
    /// Remove the file, which is unfinished or obsolete.
    case remove
    /// Rename a `.swap` file to its final name. A log file then replaces the segments that it covers.
    case completeSwap
}

/// Recovery table 1: chooses the action for a file from its name.
enum FileRecovery {
    struct Facts: Hashable, Sendable {
        let kind: LogFileKind
        let suffix: LogFileSuffix?
        /// Whether a log file with the same base offset exists (for a `.swap` file: a `.swap` log file).
        let hasLog: Bool
    }

    struct Row: Sendable {
        let name: String
        let applies: @Sendable (Facts) -> Bool
        let action: FileAction
    }

    static let table: [Row] = [
        Row(name: "deleted: the removal is finished", applies: { $0.suffix == .deleted }, action: .remove),
        Row(name: "aside: an operator has put it here", applies: { $0.suffix == .aside }, action: .keep),
        Row(
            name: "cleaned: a compaction that did not finish", applies: { $0.suffix == .cleaned },
            action: .remove),
        Row(
            name: "swap with its log: a compaction that finished",
            applies: { $0.suffix == .swap && ($0.hasLog || $0.kind == .log) }, action: .completeSwap),
        Row(
            name: "swap without its log: the log was renamed already, or never",
            applies: { $0.suffix == .swap && !$0.hasLog && $0.kind != .log }, action: .remove),
        Row(
            name: "a log, or a snapshot (which belongs to an offset, not to a segment)",
            applies: { $0.suffix == nil && ($0.kind == .log || $0.kind == .producerSnapshot) },
            action: .keep),
        Row(
            name: "an index with its log", applies: { $0.suffix == nil && $0.kind.isIndex && $0.hasLog },
            action: .keep),
        Row(
            name: "an index without its log: a deletion that did not finish",
            applies: { $0.suffix == nil && $0.kind.isIndex && !$0.hasLog }, action: .remove),
    ]

    static func action(for facts: Facts) -> FileAction? { table.first { $0.applies(facts) }?.action }
}

extension LogFileKind {
    var isIndex: Bool { self == .offsetIndex || self == .timeIndex || self == .transactionIndex }
}

/// The action that recovery takes for a segment.
enum SegmentAction: Equatable, Sendable {
    /// Use the segment without scanning it.
    case trust
    /// Keep the index entries below the recovery point, and scan the batches from there on.
    case scanFromRecoveryPoint
    /// Scan the whole segment and rebuild its indexes.
    case rebuild
}

/// Recovery table 2: chooses the action for a segment from its indexes, its range and the kind of shutdown.
enum SegmentRecovery {
    enum Extent: CaseIterable, Hashable, Sendable {
        /// The segment ends below the recovery point.
        case below
        /// The segment ends exactly at the recovery point. Its batches are synced, but its final size and
        /// index entries may not be.
        case ending
        /// The segment begins below the recovery point and may end above it.
        case across
        /// The segment begins at or above the recovery point.
        case above
    }

    enum IndexState: CaseIterable, Hashable, Sendable {
        /// The offset and time index files exist. Their contents are validated on first use.
        case sane
        case missingOrDamaged
    }

    struct Facts: Hashable, Sendable {
        /// Whether the broker shut down cleanly, with no appends since.
        let wasShutDownCleanly: Bool
        let extent: Extent
        let indexes: IndexState
    }

    struct Row: Sendable {
        let name: String
        let applies: @Sendable (Facts) -> Bool
        let action: SegmentAction
    }

    static let table: [Row] = [
        Row(
            name: "indexes lost or damaged: rebuilt from the batches",
            applies: { $0.indexes == .missingOrDamaged }, action: .rebuild),
        Row(
            name: "clean shutdown: everything was synced",
            applies: { $0.indexes == .sane && $0.wasShutDownCleanly }, action: .trust),
        Row(
            name: "crash, but below the recovery point: synced with its indexes",
            applies: { $0.indexes == .sane && !$0.wasShutDownCleanly && $0.extent == .below },
            action: .trust),
        Row(
            name: "crash, ends at the recovery point: synced, but perhaps not what the roll has changed",
            applies: { $0.indexes == .sane && !$0.wasShutDownCleanly && $0.extent == .ending },
            action: .scanFromRecoveryPoint),
        Row(
            name: "crash, recovery point inside: the part behind it is suspect",
            applies: { $0.indexes == .sane && !$0.wasShutDownCleanly && $0.extent == .across },
            action: .scanFromRecoveryPoint),
        Row(
            name: "crash, above the recovery point: all of it is suspect",
            applies: { $0.indexes == .sane && !$0.wasShutDownCleanly && $0.extent == .above },
            action: .rebuild),
    ]

    static func action(for facts: Facts) -> SegmentAction? { table.first { $0.applies(facts) }?.action }
}

/// The action that recovery takes at the position where the scan of a segment stopped.
enum TailAction: Equatable, Sendable {
    /// The segment ends here as expected; truncate any remaining bytes of the file.
    case accept
    /// Truncate the file here, and set the later batches and segments aside.
    case cut
    /// Keep the damaged bytes and report them; the log continues in a later segment.
    case reportDamage
}

/// Recovery table 3: chooses the action from where and why the scan of a segment stopped.
enum TailRecovery {
    enum End: CaseIterable, Hashable, Sendable {
        /// The scan reached the end of the file.
        case endOfFile
        /// The scan reached zeros, which are preallocated space.
        case zeros
        /// The scan reached an incomplete or corrupt batch.
        case invalid
    }

    enum Reach: CaseIterable, Hashable, Sendable {
        /// No segment follows.
        case last
        /// The next segment begins exactly at the offset where the scan stopped.
        case complete
        /// There is an offset gap before the next segment, and compaction can explain it. (Only Kafka's
        /// compaction leaves such a gap.) This requires that the segment has other gaps too, and that one of
        /// these holds: the scan stopped below the recovery point, the log is compacted up to the next
        /// segment, or the log has no checkpoint entry.
        case compacted
        /// There is an offset gap before the next segment that compaction does not explain: the segment's
        /// last records are lost. Other gaps in the segment are no proof of compaction here, because a
        /// follower also copies gaps from its leader.
        case short
    }

    struct Facts: Hashable, Sendable {
        let end: End
        let reach: Reach
        /// Whether the scan stopped below the recovery point, or below the end of the log's entries in the
        /// journal, so that batches that were synced are missing.
        let isBelowRecoveryPoint: Bool
    }

    struct Row: Sendable {
        let name: String
        let applies: @Sendable (Facts) -> Bool
        let action: TailAction
    }

    static let table: [Row] = [
        Row(
            name:
                "up to the next segment: what follows in the file was allocated ahead and not yet given back",
            applies: { $0.reach == .complete }, action: .accept),
        Row(
            name: "end of the last segment",
            applies: { $0.reach == .last && $0.end == .endOfFile && !$0.isBelowRecoveryPoint },
            action: .accept),
        Row(
            name: "end of a compacted segment", applies: { $0.reach == .compacted && $0.end == .endOfFile },
            action: .accept),
        Row(
            name:
                "a hole behind the recovery point: later segments reached the disk first",
            applies: { $0.reach == .short && $0.end == .endOfFile && !$0.isBelowRecoveryPoint },
            action: .cut),
        Row(
            name: "end of the file where synced batches must be: they are reported as lost",
            applies: {
                ($0.reach == .last || $0.reach == .short) && $0.end == .endOfFile && $0.isBelowRecoveryPoint
            }, action: .reportDamage),
        Row(
            name: "behind the recovery point: a torn or unwritten tail",
            applies: { $0.reach != .complete && $0.end != .endOfFile && !$0.isBelowRecoveryPoint },
            action: .cut),
        Row(
            name: "below the recovery point: synced bytes are damaged, never dropped",
            applies: { $0.reach != .complete && $0.end != .endOfFile && $0.isBelowRecoveryPoint },
            action: .reportDamage),
    ]

    static func action(for facts: Facts) -> TailAction? { table.first { $0.applies(facts) }?.action }
}
