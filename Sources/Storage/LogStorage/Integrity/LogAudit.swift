internal import Base
internal import RecordFormat
internal import SystemIO

/// The part of recovery that compares a log's files with its inventory. It reads only segments that differ.
struct LogAudit {
    private let opening: LogOpening
    private let place: LogPlace
    /// Nil if the log is adopted.
    let inventory: LogInventory?
    let records: [Offset: LogInventory.Segment]
    /// The segments that were missing, and are empty files now.
    private var restored: Set<Offset> = []
    /// Those of them that were there once, as their indexes or their place in the log show.
    private var vanished: Set<Offset> = []

    /// - Parameter entries: the contents of the log's directory.
    init(_ opening: LogOpening, _ place: LogPlace, _ entries: [DirectoryEntry]) {
        self.opening = opening
        self.place = place
        // A log that has leader epochs but was never checkpointed here has come from elsewhere.
        let isBrought =
            opening.recoveryPoint == nil && entries.contains { $0.name == LogLayout.leaderEpochCheckpoint }
        inventory = isBrought ? nil : opening.inventory
        records = Dictionary((inventory?.segments ?? []).map { ($0.baseOffset, $0) }) { first, _ in first }
    }

    private var recoveryPoint: Offset { opening.recoveryPoint ?? .zero }
    private var logStartOffset: Offset { opening.logStartOffset ?? .zero }

    /// The log end offset that a clean shutdown has recorded.
    var closedEndOffset: Offset? { opening.wasShutDownCleanly && !records.isEmpty ? recoveryPoint : nil }

    // MARK: Missing segments

    /// Creates an empty file for each missing segment, so that the log keeps its start and its end, and has a
    /// place for the repair. The caller must sync the directory.
    /// - Parameter files: all files of segments that the directory had before recovery.
    /// - Returns: the base offsets of the new files.
    mutating func restoreSegments(beside bases: [Offset], _ files: [LogFileName]) throws -> [Offset] {
        guard inventory != nil || opening.hasExactOffsets else { return [] }
        let expected = records.values.filter { $0.endOffset > logStartOffset }.map(\.baseOffset)
        let present = Set(bases)
        let absent = expected.filter { !present.contains($0) }
        restored = missingAtStart(before: bases.first, absent, files)
        for (index, base) in bases.enumerated() where !absent.isEmpty {
            let next = index + 1 < bases.count ? bases[index + 1] : Offset(.max)
            let following = absent.filter { $0 > base && $0 < next }
            if following.isEmpty { continue }
            // Compaction may have merged them into this segment since the checkpoint.
            let end = try survey(base..<next, mayEndEarly: true).nextOffset
            restored.formUnion(following.filter { $0 >= end })
        }
        var made = restored.sorted()
        let indexed = Set(files.filter(\.kind.isIndex).map(\.baseOffset))
        vanished = restored.filter { $0 < bases.last ?? Offset(.max) || indexed.contains($0) }
        if let last = made.last, last > bases.last ?? Offset(-1) { made.append(recoveryPoint) }
        for base in made.reversed() {
            try place.fileSystem.open(place.filePath(.log, base), .createOrOpen).sync(.full)
        }
        return made
    }

    private func missingAtStart(before first: Offset?, _ absent: [Offset], _ files: [LogFileName])
        -> Set<Offset>
    {
        guard let first else { return Set(absent) }
        guard first > logStartOffset else { return [] }
        var bases = Set(absent.filter { $0 < first })
        let start = min(bases.min() ?? logStartOffset, logStartOffset)
        // On a full disk, retention deletes segments although it cannot record the new log start offset.
        if files.contains(where: { $0.suffix == .deleted && $0.baseOffset >= start }) { return [] }
        bases.insert(start)
        for file in files where file.kind == .offsetIndex && (start..<first).contains(file.baseOffset) {
            bases.insert(file.baseOffset)
        }
        return bases
    }

    private func survey(_ offsets: Range<Offset>, mayEndEarly: Bool) throws(IOError) -> SegmentSurvey {
        let file = try place.fileSystem.open(place.filePath(.log, offsets.lowerBound), .read)
        var survey = try SegmentSurvey(PacedReader(file), offsets: offsets, byteCount: try file.byteCount())
        survey.isIndexed = try StoredIndexes(place, offsets.lowerBound).isIndexed
        try survey.finish { _ in mayEndEarly }
        return survey
    }

    /// Whether the loss of a segment's records cannot come from a copy that was taken too early.
    func showsDamage(of base: Offset) -> Bool { vanished.contains(base) || records[base]?.isDamaged == true }

    // MARK: One segment

    /// Sets the health of a segment from its record, and surveys the segment if they differ.
    /// - Returns: the action of recovery, if it must not be the usual one.
    func assess(_ segment: LogSegment, next: Offset?) throws(IOError) -> SegmentAction? {
        let base = segment.baseOffset
        let record = records[base]
        segment.health.digests = record?.digests
        let isCut = try lacksIndexedRecords(segment, next: next)
        segment.health.mayEndEarly = mayEndEarly(record, next: next) && !restored.contains(base) && !isCut
        if record?.digests != nil { segment.knownLargestTimestamp = record?.largestTimestamp }
        let isDoubted = record?.isDamaged == true || opening.doubtedSegments.contains(base)
        // After a crash, the segment with the recovery point may have changed since its record.
        let isSettled = opening.wasShutDownCleanly || record?.endOffset ?? recoveryPoint < recoveryPoint
        let differs =
            record.map {
                isSettled && ($0.byteCount != segment.byteCount || $0.endOffset != next ?? recoveryPoint)
            } ?? false
        if let next, isCut || restored.contains(base) || next <= recoveryPoint && (isDoubted || differs) {
            let faults = try survey(base..<next, mayEndEarly: segment.health.mayEndEarly).faults
            if faults.contains(where: { !$0.offsets.isEmpty }) {
                segment.health.faults = faults
                return .trust
            }
            (segment.health.digests, segment.knownLargestTimestamp) = (nil, nil)
            segment.health.isSuspect = true
            // With intact batches, an index has stopped the earlier attempt.
            return opening.doubtedSegments.contains(base) ? .rebuild : nil
        }
        if isDoubted || differs { return .rebuild }
        if inventory != nil, segment.byteCount == 0, record == nil { segment.health.digests = IndexDigests() }
        // Recovery and appends extend the transaction index before any reader would verify it.
        guard next == nil || !isSettled, let digest = record?.digests?.transactions, digest.byteCount > 0
        else { return nil }
        let path = place.filePath(.transactionIndex, base)
        let file = try SmallFile(path, maximumByteCount: TransactionIndex.maximumByteCount, place.fileSystem)
        if IndexDigest(of: Array((file.bytes ?? []).prefix(digest.byteCount))) == digest { return nil }
        if isSettled { place.directory.ledger.noteRepaired(path, file.defect) }
        return .rebuild
    }

    /// Whether the segment's file looks like a version from before a compaction: it has grown, although its
    /// indexes are the recorded ones. Its batches are valid, but may have values whose tombstones are gone.
    func isOlderVersion(_ segment: LogSegment, next: Offset?) throws(IOError) -> Bool {
        guard let record = records[segment.baseOffset], record.endOffset == next, !record.isDamaged,
            segment.byteCount > record.byteCount, record.endOffset <= opening.cleanerOffset ?? .zero,
            opening.configuration.cleanupPolicy.contains(.compact)
        else { return false }
        return try StoredIndexes(place, segment.baseOffset).digests == record.digests
    }

    private func mayEndEarly(_ record: LogInventory.Segment?, next: Offset?) -> Bool {
        guard let next else { return false }
        guard let inventory else {
            return opening.configuration.cleanupPolicy.contains(.compact) && !opening.hasExactOffsets
                || next <= opening.cleanerOffset ?? .zero
        }
        if let record, record.endOffset == next { return record.mayEndEarly }
        return inventory.segments.contains { $0.endOffset == next && $0.mayEndEarly }
    }

    /// Whether the indexes of a synced segment name an offset after its last batch. Without an inventory,
    /// only they can tell a file that was cut from one whose last records Kafka's compaction has removed.
    private func lacksIndexedRecords(_ segment: LogSegment, next: Offset?) throws(IOError) -> Bool {
        guard inventory == nil, let next, next <= recoveryPoint,
            opening.configuration.cleanupPolicy.contains(.compact) || mayEndEarly(nil, next: next)
        else { return false }
        let base = segment.baseOffset
        let indexes = try StoredIndexes(place, base)
        let reader = PacedReader(try place.fileSystem.open(segment.filePath, .read))
        // The batches after the last entry clear an intact segment, so only a suspect one is read in full.
        for start in [indexes.lastPosition, 0] {
            var survey = try SegmentSurvey(salvaging: reader, of: base, from: start)
            var largest = Timestamp.none
            while let (header, _) = try survey.next() { largest = max(largest, header.maxTimestamp) }
            // Reads and scrubs report invalid batches.
            guard survey.nextOffset < next, survey.faults.isEmpty || start > 0,
                indexes.hasEntry(in: survey.nextOffset..<next, from: segment.byteCount, laterThan: largest)
            else { return false }
        }
        return true
    }

    /// Whether the segment is known to have had a batch that reaches the next segment.
    func reachesNext(_ segment: LogSegment) -> Bool {
        records[segment.baseOffset]?.digests != nil && !segment.health.mayEndEarly
    }

    /// Counts an index as repaired that recovery rebuilds although it was synced.
    func noteMissingIndex(of segment: LogSegment) {
        guard records[segment.baseOffset] != nil, opening.wasShutDownCleanly else { return }
        place.directory.ledger.noteRepaired(segment.filePath, "an index is missing or cannot be read")
    }

    // MARK: Leader epochs

    /// The recorded epochs that hold, and the offset from which the batches have to show the later ones. Nil
    /// if the log has no record of them.
    var leaderEpochs: (entries: [EpochEntry], endOffset: Offset)? {
        guard let inventory, !records.isEmpty else { return nil }
        let entries = inventory.leaderEpochs.filter {
            opening.wasShutDownCleanly || $0.startOffset < recoveryPoint
        }
        return (entries, recoveryPoint)
    }
}
