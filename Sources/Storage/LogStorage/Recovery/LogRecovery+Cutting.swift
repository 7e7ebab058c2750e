internal import Base
internal import RecordFormat
internal import SystemIO

// The steps of recovery that take records out of a log, or find that it has lost its last ones.
extension LogRecovery {
    /// Ends the log at the first invalid batch above the recovery point. The caller must sync the file.
    mutating func cut(
        _ segment: LogSegment, at position: Int64, _ facts: TailRecovery.Facts, _ defect: String
    ) throws {
        invariant(!facts.isBelowRecoveryPoint, "recovery cuts synced records off \(segment.filePath)")
        let (file, base) = (try segment.files.file(), segment.baseOffset)
        let tail = try CutTail(
            of: file, segment: base, from: OffsetPosition(offset: log.logEndOffset, position: position))
        let cutByteCount = try file.byteCount() - position
        logger.log(
            facts.end == .invalid || facts.reach != .last ? .warn : .info,
            "log truncated after its last valid batch",
            [
                LogField("path", segment.filePath), LogField("position", position),
                LogField("cutBytes", cutByteCount),
                LogField("logEndOffset", log.logEndOffset),
                LogField("reason", defect),
            ])
        let reason = tail.isDamaged ? .damagedTail : reasonForGap(at: position, facts)
        let removal = RecordRemoval(reason, from: place)
        try removal.recordLoss()
        hasRecordedLoss = reason.isLoss
        if reason.isLoss {
            log.cutDamage = LogDamage(path: segment.filePath, position: position, reason: defect)
        }
        // The invalid batch goes last, so that a start after another crash finds the same reason.
        try dropSegments(laterBases, removal)
        guard tail.isUnreadable else { return try removal.cut(file, of: base, at: position, end: tail.end) }
        guard opening.isRepairable else { throw IOError(.read, file.path, .inputOutput) }
        try removal.cutUnreadable(file, of: base, at: position)
        _ = try editor(segment).reopenForWriting()
    }

    private func reasonForGap(at position: Int64, _ facts: TailRecovery.Facts) -> RemovalReason {
        if lacksCommittedRecords || opening.isRestored && !laterBases.isEmpty { return .missingEnd }
        // A preallocated file that has lost writes ends in zeros. This one ends where its roll has trimmed
        // it.
        let isWhole = facts.end == .endOfFile && position > 0 && opening.configuration.preallocatesSegments
        let hasLaterRecords = laterBases.contains {
            (try? WrittenBytes(fileSystem.open(place.filePath(.log, $0), .read)).hasData(from: 0)) ?? true
        }
        return isWhole && hasLaterRecords ? .missingSegment : .tornWrite
    }

    /// Removes segments, newest first, with a sync after each, so that a crash leaves no gap in the log.
    mutating func dropSegments(_ bases: ArraySlice<Offset>, _ removal: RecordRemoval) throws(IOError) {
        for base in bases.reversed() {
            let names = try names()
            logger.log(
                .warn, "segment removed from its log",
                [LogField("path", place.filePath(.log, base)), LogField("reason", removal.reason.name)])
            try removal.removeSegment(base)
            try names.sync()
        }
    }

    private var lacksCommittedRecords: Bool { log.logEndOffset < opening.committedEndOffset }

    /// Finds out whether the only copy of a log has to go on without its last records.
    mutating func noteMissingEnd() throws(IOError) {
        guard opening.configuration.isOnlyCopy else { return }
        if audit.inventory == nil, let start = opening.logStartOffset, start < log.logStartOffset {
            logger.log(
                .warn, "adopted log starts after its checkpoint: its first segments are gone",
                [LogField("path", place.path), LogField("from", start), LogField("to", log.logStartOffset)])
        }
        log.olderEndOffset = try OlderLogState.endOffset(
            of: log.segments, audit, wasShutDownCleanly: opening.wasShutDownCleanly)
        guard lacksCommittedRecords, !hasRecordedLoss, log.olderEndOffset == nil else { return }
        try RecordRemoval(.missingEnd, from: place).recordLoss()
    }
}
