internal import Base
internal import RecordFormat
internal import SystemIO
internal import TextFormats

/// Decides which of a log's oldest segments retention deletes. A pure function of the segments' metadata.
enum LogRetention {
    struct Segment {
        let baseOffset: Offset
        /// The base offset of the next segment.
        let endOffset: Offset
        let byteCount: Int64
        /// The segment's largest record timestamp. If its records have none, the time when its file was last
        /// written.
        var newestMilliseconds: Int64
    }

    /// - Parameters:
    ///   - segments: the sealed segments, oldest first.
    ///   - activeByteCount: the size of the active segment, which counts but is never deleted here.
    /// - Returns: how many of the first segments to delete.
    static func deletableCount(
        _ segments: [Segment], activeByteCount: Int64, logStartOffset: Offset, highWatermark: Offset,
        now: Timestamp,
        configuration: LogConfiguration
    ) -> Int {
        var total = segments.reduce(activeByteCount) { $0 + $1.byteCount }
        var count = 0
        for segment in segments {
            // Never delete unreplicated records, and leave no hole: stop at the first segment that stays.
            guard segment.endOffset <= highWatermark else { break }
            total -= segment.byteCount
            let isBeforeStart = segment.endOffset <= logStartOffset
            guard isBeforeStart || isExpired(segment, laterByteCount: total, now: now, configuration) else {
                break
            }
            count += 1
        }
        return count
    }

    private static func isExpired(
        _ segment: Segment, laterByteCount: Int64, now: Timestamp, _ configuration: LogConfiguration
    ) -> Bool {
        if let tier = configuration.remoteTier, segment.endOffset > tier.endOffset { return false }
        if let tier = configuration.remoteTier, segment.endOffset > tier.verifiedEndOffset { return false }
        return configuration.localRetention.deletes(
            newestMilliseconds: segment.newestMilliseconds, laterByteCount: laterByteCount, now: now)
    }
}

extension PartitionLog {
    /// Deletes the segments that exceed retention by time or size, and those below the log start offset.
    /// They leave the log at once. File work renames their files, and `removeDeletedFiles` removes these
    /// after `file.delete.delay.ms`, so reads in progress continue.
    ///
    /// If all records of the active segment have expired by time, it is rolled first and deleted too.
    /// - Parameter limit: the most segments to delete. Each needs a sync of the directory.
    /// - Returns: the number of segments deleted.
    @discardableResult
    public func deleteOldSegments(atMost limit: Int = .max) throws(LogError) -> Int {
        finishFileWork()
        let count = min(limit, try countOldSegments())
        guard count > 0 else { return 0 }
        try? syncProducerState(from: segments[count].baseOffset) {}
        finishFileWork()
        // Without this record the segments would count as lost. On a full disk they go all the same.
        try? writeLogStart(max(segments[count].baseOffset, logStartOffset, notedLogStartOffset))
        try directory.checkOnline()
        try deletePrefix(count)
        return count
    }

    /// The number of segments that retention may delete now.
    /// - Parameter isPeriodic: also rolls an active segment that has expired, and logs warnings.
    func countOldSegments(isPeriodic: Bool = true) throws(LogError) -> Int {
        try checkUsable()
        do {
            let now = lane.now
            if isPeriodic { try rollIfExpired(now: now) }
            let sealed = segments.all.dropLast()
            var known: [LogRetention.Segment] = []
            known.reserveCapacity(sealed.count)
            for (index, segment) in sealed.enumerated() {
                var newest = try newestMilliseconds(of: segment)
                // The bucket keeps these records, so a timestamp in the future must not fill the disk
                // (KAFKA-20609).
                if isTiered, newest > now.rawValue { newest = segments[index + 1].createdMilliseconds }
                known.append(
                    LogRetention.Segment(
                        baseOffset: segment.baseOffset, endOffset: segments[index + 1].baseOffset,
                        byteCount: segment.byteCount, newestMilliseconds: newest)
                )
            }
            let count = LogRetention.deletableCount(
                known, activeByteCount: segments.active.byteCount, logStartOffset: logStartOffset,
                highWatermark: highWatermark, now: now, configuration: configuration)
            if isPeriodic, count < known.count {
                warnOfFuture(known[count], written: sealed[count].createdMilliseconds, now)
            }
            return verifiedCount(of: known, upTo: count, now: now)
        } catch {
            throw suspect(directory.writeFailed(error))
        }
    }

    /// How many of the first `count` segments may go without trusting an unverified timestamp. Asks for a
    /// check of the others, which a later retention check then deletes.
    private func verifiedCount(of known: [LogRetention.Segment], upTo count: Int, now: Timestamp) -> Int {
        let unverified = (0..<count).filter {
            segments[$0].health.digests == nil && segments[$0].health.faults.isEmpty
        }
        if unverified.isEmpty || place.onSuspicion == nil { return count }
        var known = known
        for index in unverified { known[index].newestMilliseconds = .max }
        let verified = LogRetention.deletableCount(
            known, activeByteCount: segments.active.byteCount, logStartOffset: logStartOffset,
            highWatermark: highWatermark, now: now, configuration: configuration)
        for index in unverified where index >= verified { segments[index].suspect() }
        return verified
    }

    /// Logs a warning if a segment's file is older than `retention.ms` but the segment has a record timestamp
    /// in the future. Retention then deletes neither this segment nor any later one.
    private func warnOfFuture(_ segment: LogRetention.Segment, written: Int64, _ now: Timestamp) {
        let time = configuration.retentionMilliseconds
        guard configuration.cleanupPolicy.contains(.delete), time >= 0,
            segment.newestMilliseconds > now.rawValue,
            now.rawValue.subtractingSaturated(written) > time
        else { return }
        logger.log(
            .warn, "segments kept because of a record timestamp in the future",
            [
                LogField("partition", partition), LogField("segment", segment.baseOffset),
                LogField(
                    "timestamp",
                    CalendarTime.text(ofMilliseconds: segment.newestMilliseconds)
                        ?? "\(segment.newestMilliseconds)"),
            ])
    }

    func newestMilliseconds(of segment: LogSegment) throws -> Int64 {
        // The newest record may be among the damaged ones.
        if !segment.health.faults.isEmpty, segment.health.digests == nil {
            return segment.createdMilliseconds
        }
        if let largest = try segment.largestTimestamp(), largest.timestamp.rawValue >= 0 {
            return largest.timestamp.rawValue
        }
        return segment.createdMilliseconds
    }

    private func rollIfExpired(now: Timestamp) throws {
        let active = segments.active
        let time = configuration.localRetention.milliseconds
        // Do not roll during an unfinished truncation: the roll's producer snapshot could include removed
        // batches.
        guard time >= 0, active.byteCount > 0,
            cutTarget == nil, commit.queuedEndOffset == highWatermark,
            now.rawValue.subtractingSaturated(try newestMilliseconds(of: active)) > time
        else { return }
        try roll(now: now)
    }

    /// Takes the first `count` segments out of the log, and starts renaming their files.
    /// - Parameter then: called when that has ended, with its error.
    func deletePrefix(_ count: Int, then: @escaping (LogError?) -> Void = { _ in }) throws(LogError) {
        defer { observer?.logAdvanced(self) }
        let newStart = segments[count].baseOffset
        // Advance the log start first. If a rename fails, the segments are already invisible to readers, and
        // the next retention check deletes them.
        if newStart > logStartOffset {
            logStartOffset = newStart
            producers.truncateHead(to: newStart)
        }
        readPositions.removeAll()
        // Cancel a running compaction, because it reads the segments that are about to be deleted.
        cancelCleaning()
        let deleted = segments.removeFirst(count)
        let (bases, newestSnapshot) = (deleted.map(\.baseOffset), snapshotOffset)
        let renamedCount = Locked(0)
        let isRolling = commit.hasUnsyncedFiles
        let work = { @Sendable (place: LogPlace) in
            let names = try place.openDirectory()
            // A crash must not keep the deletion and lose the name of the segment that follows.
            if isRolling { try names.sync() }
            for base in bases {
                try place.setAsideSegment(base)
                // Sync after each segment: a crash that kept an earlier one and lost a later one would leave
                // a hole.
                try names.sync()
                renamedCount.withLock { $0 += 1 }
            }
            try SegmentSwap.removeSnapshots(below: newStart, keeping: newestSnapshot, in: place)
        }
        try startFileWork("retention", work) { [self] error in
            noteSetAside(renamedCount.withLock { $0 }, of: deleted)
            then(error)
        }
    }

    /// Schedules the removal of the first `count` segments, and takes the others back into the log.
    private func noteSetAside(_ count: Int, of deleted: [LogSegment]) {
        segments.prepend(deleted[count...])
        guard count > 0 else { return }
        let due = lane.monotonicMilliseconds.addingSaturated(
            UInt64(max(0, configuration.fileDeleteDelayMilliseconds)))
        for segment in deleted[..<count] {
            deletedFiles.add(DeletedFiles.Entry(segment: segment, dueMilliseconds: due))
        }
        logger.log(
            .info, "segments deleted",
            [
                LogField("partition", partition), LogField("count", count),
                LogField("logStartOffset", logStartOffset),
            ])
    }

    /// Removes or recycles the files of deleted segments whose `file.delete.delay.ms` has passed.
    /// - Parameter all: if true, ignores the delay.
    public func removeDeletedFiles(all: Bool = false) throws(LogError) {
        for removal in takeDeletedFiles(all: all) { try removal.run() }
    }

    /// Returns the due file removals as jobs for any thread, because removing a large file is slow.
    func takeDeletedFiles(all: Bool = false) -> [FileRemoval] {
        deletedFiles.takeDue(at: all ? UInt64.max : lane.monotonicMilliseconds).map { entry in
            let base = entry.segment.baseOffset
            let path = place.filePath(.log, base, suffix: .deleted)
            // Reusing the file for a new segment overwrites it, so no reader may still hold it.
            let isUnused = entry.segment.releaseFileIsUnused()
            return FileRemoval(
                directory: directory,
                indexPaths: [LogFileKind.offsetIndex, .timeIndex, .transactionIndex].map {
                    place.filePath($0, base, suffix: .deleted)
                }, path: path, claim: isUnused ? directory.recycledFiles.claim(path) : nil)
        }
    }
}

extension LogPlace {
    /// Renames a segment's files to `.deleted`. The log file comes first, because recovery treats a segment
    /// without a log file as deleted.
    ///
    /// If this throws `noSpace`, nothing has changed. An index that cannot be renamed on a full disk is
    /// removed.
    fileprivate func setAsideSegment(_ baseOffset: Offset) throws(IOError) {
        for kind in [LogFileKind.log, .offsetIndex, .timeIndex, .transactionIndex] {
            let path = filePath(kind, baseOffset)
            guard try fileSystem.attributes(of: path) != nil else { continue }
            do {
                try fileSystem.rename(path, to: filePath(kind, baseOffset, suffix: .deleted))
            } catch  where error.errno.meansNoSpace && kind != .log {
                try fileSystem.remove(path)
            }
        }
    }
}
