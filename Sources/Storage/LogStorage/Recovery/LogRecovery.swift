internal import Base
internal import RecordFormat
internal import SystemIO

/// Recovers the files of one log, on any one thread. The caller must then perform `RecoveredLog.syncs`.
struct LogRecovery {
    let opening: LogOpening
    let place: LogPlace
    let context: ScanContext
    let logger: Logger
    /// The log's directory. Opened before any file changes, because file descriptors could run out later.
    private var openedNames: (any OpenDirectory)?
    /// The contents of the log's directory when recovery began.
    private(set) var entries: [DirectoryEntry] = []
    /// Whether recovery has created, renamed or removed a file.
    private var hasChanged = false
    var log = RecoveredLog()
    /// The first offset that was scanned. Producer state and transaction indexes are rebuilt from here on.
    private var scannedFrom: Offset?
    private var epochs = EpochRecovery()
    var audit: LogAudit
    /// Whether records were set aside as a loss.
    var hasRecordedLoss = false
    /// The base offsets of the segments after the one that is being recovered.
    private(set) var laterBases: ArraySlice<Offset> = []
    /// Whether the last segment lacks synced records at its end.
    private var endsInDamage = false
    /// See `SegmentSurvey.isIndexed`; for the segment that is being scanned.
    private var isIndexed: (Int64) -> Bool = { _ in false }

    init(opening: LogOpening, place: LogPlace, context: ScanContext) {
        self.opening = opening
        self.place = place
        self.context = context
        audit = LogAudit(opening, place, [])
        logger = place.directory.logger.named("recovery")
    }

    var fileSystem: any FileSystem { place.fileSystem }

    func editor(_ segment: LogSegment) -> SegmentEditor { SegmentEditor(segment, opening.configuration) }

    mutating func run() throws -> RecoveredLog {
        guard try fileSystem.attributes(of: place.path) != nil else {
            return try begin(PendingLogCreation(number: try place.directory.createChild(place.path)))
        }
        try list()
        if try wasNeverUsed() {
            let metadata = try PartitionMetadata.read(ofLog: place.path, fileSystem)
            return try begin(
                PendingLogCreation(
                    topicID: metadata?.topicID, number: place.directory.childCount))
        }
        audit = LogAudit(opening, place, entries)
        log.leftovers = audit.inventory?.leftovers ?? RepairLeftovers()
        let bases = try tidyFiles()
        if bases.isEmpty {
            try beginEmpty()
        } else {
            try recoverSegments(bases)
        }
        log.logStartOffset = max(opening.logStartOffset ?? .zero, log.segments.all[0].baseOffset)
        log.startsLate = audit.inventory == nil && log.logStartOffset > opening.logStartOffset ?? Offset(.max)
        if log.logStartOffset > log.logEndOffset { try startAboveEnd() }
        log.checkpointedLogStartOffset = opening.logStartOffset ?? .zero
        log.checkpointedRecoveryPoint = min(opening.recoveryPoint ?? .zero, log.logEndOffset)
        log.purgedEndOffset = try readPurgedEndOffset()
        log.leaderEpochs = try epochs.finish(self)
        try recoverProducers()
        try publishIndexes()
        reportDamage()
        try noteMissingEnd()
        try removeSupersededSnapshots()
        log.isUntouched = opening.wasShutDownCleanly && !hasChanged && scannedFrom == nil
        return log
    }

    /// Reads the contents of the log's directory into `entries`.
    private mutating func list() throws(IOError) {
        entries = try fileSystem.contents(ofDirectory: place.path)
    }

    private mutating func beginEmpty() throws {
        try addSegment(at: opening.logStartOffset ?? .zero)
        log.recoveryPoint = log.logEndOffset
    }

    /// Returns the open log directory for a later sync, and records that files are about to change.
    mutating func names() throws(IOError) -> any OpenDirectory {
        hasChanged = true
        if let openedNames { return openedNames }
        let opened = try place.openDirectory()
        openedNames = opened
        return opened
    }

    private mutating func addSegment(at baseOffset: Offset) throws {
        let names = try names()
        let segment = LogSegment(
            empty: try SegmentFiles.create(place, baseOffset, opening.configuration), now: context.now)
        try segment.files.file().sync(.data)
        try names.sync()
        log.segments.append(segment)
        log.logEndOffset = baseOffset
    }

    /// Restarts the log, empty, at its log start offset, which lies above its end. This happens if
    /// DeleteRecords advanced the log start offset and a crash then lost unsynced records below that offset.
    private mutating func startAboveEnd() throws {
        logger.log(
            .warn, "log end offset below log start offset, log reset",
            [
                LogField("path", place.path), LogField("logEndOffset", log.logEndOffset),
                LogField("logStartOffset", log.logStartOffset),
            ])
        let bases = log.segments.all.map(\.baseOffset)
        try addSegment(at: log.logStartOffset)
        log.recoveryPoint = log.logEndOffset
        // Drop the old segments, or the next recovery would take the offset gap after them for lost records.
        _ = log.segments.removeFirst(bases.count)
        // Only the inventory has a checksum for the log start offset.
        try dropSegments(
            bases[...], RecordRemoval(audit.inventory == nil ? .leftover : .retention, from: place))
    }

    // MARK: Segments

    private mutating func recoverSegments(_ bases: [Offset]) throws {
        let recoveryPoint = opening.recoveryPoint ?? bases[0]
        let listed = Set(entries.lazy.filter { $0.kind == .regular }.map { $0.name })
        var index = 0
        while index < bases.count {
            let next = index + 1 < bases.count ? bases[index + 1] : nil
            let segment = try segment(bases[index], isLast: next == nil)
            let facts = SegmentRecovery.Facts(
                wasShutDownCleanly: opening.wasShutDownCleanly,
                extent: extent(of: bases[index], next: next, recoveryPoint),
                indexes: try indexState(of: segment, listed))
            let special = try audit.assess(segment, next: next)
            if try audit.isOlderVersion(segment, next: next) { log.leftovers.isPartlyCopied = true }
            if special == nil, facts.indexes == .missingOrDamaged { audit.noteMissingIndex(of: segment) }
            segment.distrustOffsets()
            guard let action = special ?? SegmentRecovery.action(for: facts) else {
                invariantFailed("no row of the table for \(facts)")
            }
            log.segments.append(segment)
            log.logEndOffset = max(log.logEndOffset, segment.baseOffset)
            laterBases = bases[(index + 1)...]
            guard try recover(segment, action, next: next, recoveryPoint) else { break }
            if next != nil { segment.releaseAfterScan() }
            index += 1
        }
        try finishActiveSegment(recoveryPoint)
    }

    private func segment(_ base: Offset, isLast: Bool) throws(IOError) -> LogSegment {
        guard let attributes = try fileSystem.attributes(of: place.filePath(.log, base)) else {
            throw IOError(.stat, place.filePath(.log, base), .noSuchFile)
        }
        return LogSegment(
            SegmentFiles(place, base, .sealed), byteCount: attributes.byteCount,
            createdMilliseconds: attributes.modifiedMilliseconds)
    }

    private func extent(of base: Offset, next: Offset?, _ recoveryPoint: Offset) -> SegmentRecovery.Extent {
        if let next, next <= recoveryPoint { return next == recoveryPoint ? .ending : .below }
        return base < recoveryPoint ? .across : .above
    }

    /// Checks only that the segment's index files exist. Validating them for thousands of segments would be
    /// slow, and a damaged index is detected and rebuilt on first use.
    private func indexState(of segment: LogSegment, _ listed: Set<String>) throws(IOError)
        -> SegmentRecovery.IndexState
    {
        for kind in [LogFileKind.offsetIndex, .timeIndex] {
            if !hasChanged, listed.contains(LogLayout.fileName(kind, segment.baseOffset)) { continue }
            guard try fileSystem.attributes(of: place.filePath(kind, segment.baseOffset)) != nil else {
                return .missingOrDamaged
            }
        }
        return .sane
    }

    /// Recovers one segment as `action` says.
    /// - Returns: false if the log ends with this segment, and the later segments are gone.
    private mutating func recover(
        _ segment: LogSegment, _ action: SegmentAction, next: Offset?, _ recoveryPoint: Offset
    ) throws -> Bool {
        switch action {
        case .trust:
            return try next != nil || trustLast(segment, recoveryPoint)
        case .scanFromRecoveryPoint:
            guard let start = try editor(segment).keepIndexes(below: recoveryPoint) else {
                return try scan(segment, from: nil, next: next, recoveryPoint)
            }
            return try scan(segment, from: start, next: next, recoveryPoint)
        case .rebuild:
            return try scan(segment, from: nil, next: next, recoveryPoint)
        }
    }

    /// Finds the log end offset in the last segment after a clean shutdown; scans the segment if that fails.
    private mutating func trustLast(_ segment: LogSegment, _ recoveryPoint: Offset) throws -> Bool {
        do {
            let end = try editor(segment).endOffsetByIndex(buffer: context.buffer)
            guard end == audit.closedEndOffset ?? end else {
                throw LogError.corrupt(
                    path: segment.filePath, position: segment.byteCount, reason: "it ends at offset \(end)")
            }
            log.logEndOffset = end
            return true
        } catch {
            logger.log(
                .warn, "last segment changed since shutdown, recovering it",
                [LogField("path", segment.filePath), LogField("reason", "\(error)")])
            return try scan(segment, from: nil, next: nil, recoveryPoint)
        }
    }

    /// Replaces a segment's indexes with empty ones. Below the recovery point the new offset index gets a
    /// temporary name, so that another crash cannot leave a partial index that the next recovery would trust.
    private mutating func resetIndexes(of segment: LogSegment, _ recoveryPoint: Offset) throws {
        _ = try names()
        try editor(segment).resetIndexes(isProvisional: segment.baseOffset < recoveryPoint)
    }

    /// Scans a segment from `start`, or in full with new indexes if `start` is nil. The table in
    /// `TailRecovery` decides what happens where the scan stops.
    private mutating func scan(
        _ segment: LogSegment, from start: OffsetPosition?, next: Offset?, _ recoveryPoint: Offset
    ) throws -> Bool {
        // The old index shows where batches begin behind damage.
        let mayBeDamaged = opening.isRepairable && start == nil && segment.baseOffset < recoveryPoint
        isIndexed = mayBeDamaged ? try StoredIndexes(place, segment.baseOffset).isIndexed : { _ in false }
        if start == nil { try resetIndexes(of: segment, recoveryPoint) }
        let file = try editor(segment).reopenForWriting()
        if !opening.wasShutDownCleanly { place.directory.discardCache(of: file, from: start?.position ?? 0) }
        let fileByteCount = try file.byteCount()
        scannedFrom = min(scannedFrom ?? .zero + Int64.max, start?.offset ?? segment.baseOffset)
        let buffer = IOBuffer(
            byteCount: Int(min(Int64(SegmentScanner.windowByteCount), max(fileByteCount, 4096))))
        var nextOffset = start?.offset ?? segment.baseOffset
        segment.uncheckedBytes = UncheckedBytes(0..<(start?.position ?? 0))
        var scanner = try scanner(
            of: segment, file, from: OffsetPosition(offset: nextOffset, position: start?.position ?? 0),
            next: next, buffer)
        let indexInterval = opening.configuration.indexIntervalByteCount
        var fill = SegmentFill(of: segment, opening.configuration)
        let recordedEpochsEnd = audit.leaderEpochs?.endOffset ?? .zero
        // Kafka's compaction may have left a gap before the part that is scanned, and at the segment's end.
        var hasGaps = start != nil && next == recoveryPoint
        while true {
            switch try scanner.next() {
            case .batch(let header, _):
                if header.baseOffset > nextOffset
                    || Int64(header.recordCount) != Int64(header.lastOffsetDelta) + 1
                {
                    hasGaps = true
                }
                nextOffset = header.nextOffset
                // When extending an existing index, add no entries below the recovery point. If a crash kept
                // only some of them, the next recovery would start there and skip the batches before.
                let isKept = start != nil && header.lastOffset < recoveryPoint
                segment.addScanned(header, &fill, indexInterval: isKept ? Int.max : indexInterval)
                if header.baseOffset >= recordedEpochsEnd { epochs.note(header) }
            case .end(let end, let reason):
                log.logEndOffset = max(log.logEndOffset, nextOffset)
                // A segment that the audit would trust with its indexes is no worse without them.
                let mayEndEarly = segment.health.mayEndEarly && next ?? Offset(.max) <= recoveryPoint
                let facts = facts(
                    end, next: next, recoveryPoint,
                    hasGaps: mayEndEarly || hasGaps && !audit.reachesNext(segment))
                if let found = try skipDamage(in: segment, file, facts, reason, scanner.position, next: next)
                {
                    nextOffset = found.offset
                    fill = SegmentFill(of: segment, opening.configuration)
                    scanner = try self.scanner(of: segment, file, from: found, next: next, buffer)
                    continue
                }
                return try finishScan(
                    of: segment, file, facts, reason, scanner.position, next: next,
                    fileByteCount: fileByteCount)
            }
        }
    }

    private func scanner(
        of segment: LogSegment, _ file: any File, from start: OffsetPosition, next: Offset?,
        _ buffer: IOBuffer
    ) throws(IOError) -> SegmentScanner {
        var order = OffsetOrder(from: start.offset, to: next ?? audit.inventory.map { _ in syncedEndOffset })
        order.isOpenEnded = next == nil
        guard opening.doubtedSegments.contains(segment.baseOffset) else {
            return try SegmentScanner(
                file: file, from: start.position, segmentBaseOffset: segment.baseOffset, order: order,
                buffer: buffer)
        }
        return try SegmentScanner(
            PacedReader(file), start.position..<Int64.max, segmentBaseOffset: segment.baseOffset, order: order
        )
    }

    /// The offset below which all records are known to have been synced.
    private var syncedEndOffset: Offset { max(opening.recoveryPoint ?? .zero, opening.journaledEndOffset) }

    /// If a scan has stopped at damage and valid batches follow, notes the fault and returns the first one.
    private func skipDamage(
        in segment: LogSegment, _ file: any File, _ facts: TailRecovery.Facts, _ reason: String,
        _ position: Int64, next: Offset?
    ) throws(IOError) -> OffsetPosition? {
        guard opening.isRepairable, TailRecovery.action(for: facts) == .reportDamage else { return nil }
        var survey = try SegmentSurvey(
            PacedReader(file), offsets: segment.baseOffset..<(next ?? syncedEndOffset),
            byteCount: try file.byteCount())
        (survey.isIndexed, survey.isOpenEnded) = (isIndexed, next == nil)
        guard let found = try survey.findBatch(after: position, from: log.logEndOffset) else { return nil }
        segment.health.faults.append(
            SegmentFault(
                positions: position..<found.position, offsets: log.logEndOffset..<found.offset, reason: reason
            ))
        segment.byteCount = found.position
        return found
    }

    private func facts(
        _ end: TailRecovery.End, next: Offset?, _ recoveryPoint: Offset, hasGaps: Bool
    ) -> TailRecovery.Facts {
        let isBelow = log.logEndOffset < min(next ?? recoveryPoint, recoveryPoint)
        let reach: TailRecovery.Reach
        switch next {
        case nil: reach = .last
        case let next? where next == log.logEndOffset: reach = .complete
        case let next?:
            // A log without a recovery point was copied here, so a gap may come from compaction elsewhere.
            let isBrought = opening.recoveryPoint == nil
            let mayBeCompacted = isBelow || isBrought || next <= opening.cleanerOffset ?? .zero
            reach = hasGaps && mayBeCompacted ? .compacted : .short
        }
        let isJournaled = log.logEndOffset < min(next ?? .zero + Int64.max, opening.journaledEndOffset)
        return TailRecovery.Facts(end: end, reach: reach, isBelowRecoveryPoint: isBelow || isJournaled)
    }

    private mutating func finishScan(
        of segment: LogSegment, _ file: any File, _ facts: TailRecovery.Facts, _ reason: String,
        _ position: Int64, next: Offset?, fileByteCount: Int64
    ) throws -> Bool {
        guard let action = TailRecovery.action(for: facts) else {
            invariantFailed("no row of the table for \(facts)")
        }
        // The scan overrules the audit's guess, or the next check would excuse what is reported here.
        segment.health.mayEndEarly = facts.reach == .compacted
        var file = file
        switch action {
        case .accept:
            guard position < fileByteCount else { break }
            try RecordRemoval(facts.end == .zeros ? .neverAcknowledged : .leftover, from: place)
                .cut(file, of: segment.baseOffset, at: position)
        case .cut:
            try cut(segment, at: position, facts, reason)
            file = try segment.files.file()
        case .reportDamage:
            let fault = SegmentFault(
                positions: position..<fileByteCount, offsets: log.logEndOffset..<(next ?? syncedEndOffset),
                reason: reason)
            // Without an inventory the recovery point may be what is wrong, so the log is just shorter.
            if facts.end == .endOfFile, facts.reach == .last, audit.inventory == nil {
                report([fault], of: segment)
                break
            }
            segment.health.faults.append(fault)
            segment.byteCount = fileByteCount
            endsInDamage = facts.reach == .last
        }
        // The new time index may lack the largest timestamp.
        if !segment.health.faults.isEmpty { segment.health.digests = nil }
        if facts.reach == .last {
            log.syncs.add(file)
        } else {
            try file.sync(.full)
            if action != .cut { try editor(segment).seal() }
        }
        return action != .cut
    }

    private mutating func reportDamage() {
        for segment in log.segments.all { report(segment.health.faults, of: segment) }
    }

    private mutating func report(_ faults: [SegmentFault], of segment: LogSegment) {
        if faults.isEmpty { return }
        place.directory.ledger.noteFound(segment.filePath, faults)
        log.damage += faults.map {
            LogDamage(path: segment.filePath, position: $0.positions.lowerBound, reason: $0.reason)
        }
    }

    /// Makes the last segment the active one. If it is damaged, seals it and adds a new active segment.
    private mutating func finishActiveSegment(_ recoveryPoint: Offset) throws {
        let last = log.segments.active
        if endsInDamage {
            log.logEndOffset = max(log.logEndOffset, recoveryPoint, opening.journaledEndOffset)
            try editor(last).seal(trims: false)
            try addSegment(at: log.logEndOffset)
        } else if last.isSealed {
            try editor(last).openForAppend()
        }
        log.recoveryPoint = log.logEndOffset
    }

    // MARK: State derived from the batches

    /// Gives rebuilt indexes their final names, and schedules syncs of the active indexes and the directory.
    private mutating func publishIndexes() throws {
        guard !opening.wasShutDownCleanly || scannedFrom != nil else { return }
        let names = try names()
        for segment in log.segments.all where segment.files.hasProvisionalIndex {
            try segment.files.publishIndexes()
        }
        log.syncs.addIndexes(of: log.segments.active)
        log.syncs.names = names
    }

    private mutating func recoverProducers() throws {
        var removed = false
        var hasSnapshots = false
        for entry in entries {
            guard let name = LogLayout.parse(fileName: entry.name), name.kind == .producerSnapshot else {
                continue
            }
            hasSnapshots = true
            guard name.baseOffset > log.logEndOffset else { continue }
            _ = try names()
            try SegmentSwap.removeIfPresent(LogLayout.path(place.path, entry.name), fileSystem)
            removed = true
        }
        // Sync the removal: these offsets will be reused, so a crash must not bring the old snapshots back.
        if removed { try names().sync() }
        let builder = ProducerStateBuilder(
            place: place, context: context, configuration: opening.configuration, logger: logger,
            verifies: opening.isRepairable)
        let built = try builder.build(
            segments: log.segments, logStartOffset: log.logStartOffset, endOffset: log.logEndOffset,
            rebuildFrom: scannedFrom, mayHaveSnapshots: hasSnapshots)
        log.producers = built.producers
        log.leftovers.doubt(from: built.doubtfulOffset)
        log.snapshotOffset = built.snapshotOffset
    }

    /// Each orderly stop writes a snapshot. The earlier one can go when that has proved to be intact, unless
    /// it is that of a roll. Beside damage, any snapshot may be the last trace of a producer.
    private func removeSupersededSnapshots() throws(IOError) {
        guard opening.wasShutDownCleanly, log.damage.isEmpty, log.snapshotOffset == log.logEndOffset
        else { return }
        for entry in entries {
            guard let name = LogLayout.parse(fileName: entry.name), name.kind == .producerSnapshot,
                name.suffix == nil, name.baseOffset > log.segments.active.baseOffset,
                name.baseOffset < log.logEndOffset
            else { continue }
            try SegmentSwap.removeIfPresent(LogLayout.path(place.path, entry.name), fileSystem)
        }
    }
}
