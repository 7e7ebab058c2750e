internal import RecordFormat

/// A part of a segment that has no valid batches. Its bytes stay until a repair replaces the segment.
struct SegmentFault: Sendable, Equatable {
    /// Empty if the bytes are missing from the end of the file.
    let positions: Range<Int64>
    /// The offsets between the valid batches on both sides.
    let offsets: Range<Offset>
    let reason: String
}

/// What is known about the integrity of one segment.
///
/// | state | entered when | left when |
/// | --- | --- | --- |
/// | intact | the segment is written, or a check finds nothing | a read fails |
/// | suspect | a read fails, or its files differ from the inventory | a `SegmentCheck` has read it |
/// | damaged | a check or recovery finds faults or a defect | a `SegmentRewrite` replaces it |
struct SegmentHealth {
    /// In the order of their positions. Scans skip them.
    var faults: [SegmentFault] = []
    /// Damage that the segment's own batches can repair, such as that of an index.
    var defect: LogDamage?
    var isSuspect = false
    /// Nil while the indexes, and with them the largest timestamp, are not known to be right.
    var digests: IndexDigests?
    /// Whether Kafka's compaction may have removed the last batches. That of dmq never does.
    var mayEndEarly = false
    /// Whether many batches have other leader epochs than the log lists, as in a log from another cluster.
    var hasForeignEpochs = false
    /// Whether the transaction index was derived while earlier batches were missing, and is not confirmed.
    var hasDoubtfulAborts = false
    /// Counts the changes, other than appends, that make a running check obsolete.
    var revision = 0

    var isDamaged: Bool { !faults.isEmpty || defect != nil }

    /// Whether the file may have been removed, so that an open descriptor is the only way to its records.
    var needsOpenFile: Bool { isSuspect || defect != nil }
}

extension LogSegment {
    /// Asks for a check of the segment.
    func suspect() {
        if health.isSuspect { return }
        health.isSuspect = true
        place.onSuspicion?()
    }
}

/// Judges the leader epoch of a batch, which its checksum does not cover, by the epochs of the log.
struct EpochCheck: Sendable {
    private let epochs: LeaderEpochCache
    private let purgedEndOffset: Offset

    init(_ log: PartitionLog) {
        epochs = log.leaderEpochs
        purgedEndOffset = log.compaction.purgedEndOffset
    }

    func epoch(at offset: Offset) -> LeaderEpoch? { epochs.epoch(for: offset) }

    /// The first epoch that begins after `offset`.
    func epoch(after offset: Offset) -> LeaderEpoch? {
        epochs.entries.first { $0.startOffset > offset }?.epoch
    }

    func accepts(_ header: RecordBatchHeader) -> Bool {
        let found = header.partitionLeaderEpoch
        guard let expected = epoch(at: header.baseOffset), found != expected, found != .none else {
            return true
        }
        // A replica that has copied a compacted log does not know where the epochs in its gaps began.
        return header.baseOffset < purgedEndOffset && found > expected
            && found <= epoch(after: header.baseOffset) ?? .none
    }
}
