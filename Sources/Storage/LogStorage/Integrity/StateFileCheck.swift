internal import Base
internal import RecordFormat
internal import SystemIO

/// Compares the small files of a log with the state in memory, and replaces those that are damaged.
public enum StateFileCheck {
    /// Starts the check as file work of the log.
    /// - Parameter then: is called on the lane when the check has ended.
    public static func start(of log: PartitionLog, then: @escaping () -> Void) {
        guard (try? log.checkUsable()) != nil, !log.state.isUnsaved, !log.writer.owesSteps,
            !log.isLeavingLane
        else {
            return then()
        }
        guard !log.fileWork.hasJobs else { return log.fileWork.after { start(of: log, then: then) } }
        let (epochs, topicID, purged) = (log.leaderEpochs, log.topicID, log.compaction.purgedEndOffset)
        let newest = log.snapshots.newestOffset
        let hasNewest = Locked(true)
        let work = { @Sendable (place: LogPlace) in
            try checkEpochs(epochs, place)
            if let topicID { try restore(topicID, in: place) }
            try checkPurgedEndOffset(purged, place)
            guard let newest else { return }
            let intact = try checkSnapshots(upTo: newest, place)
            hasNewest.withLock { $0 = intact.contains(newest) }
        }
        // The job logs its failure.
        try? log.fileWork.start("check of state files", work) { error in
            if error == nil { log.leaderEpochs.noteWritten(epochs) }
            if !hasNewest.withLock({ $0 }), log.snapshots.newestOffset == newest {
                log.snapshots.forgetNewest()
                log.handle(.changeBegan)
            }
            then()
        }
    }

    /// Replaces `partition.metadata` unless it has this ID.
    static func restore(_ topicID: TopicID, in place: LogPlace) throws {
        let path = LogLayout.path(place.path, LogLayout.partitionMetadata)
        try place.directory.restore(path, PartitionMetadata(topicID: topicID).encoded()) {
            (try? PartitionMetadata(parsing: $0.bytes ?? [], path: path))?.topicID == topicID
        }
    }

    private static func checkPurgedEndOffset(_ offset: Offset, _ place: LogPlace) throws {
        let path = LogLayout.path(place.path, LogLayout.purgedOffsetFile)
        var isOutdated = false
        try place.directory.restore(path, PurgedOffsetFile.encode(offset)) { file in
            // A missing file is no sign of damage, because the offset may have come from the cleaner's.
            // Nor is the right offset without a checksum, which an earlier release has written.
            isOutdated = file == .missing ? offset > .zero : file.bytes == NumberFile.encode(offset.rawValue)
            return isOutdated || file == .missing
        }
        if isOutdated { try place.write(purgedEndOffset: offset) }
    }

    private static func checkEpochs(_ epochs: LeaderEpochCache, _ place: LogPlace) throws {
        if epochs.isDirty { return try place.write(epochs) }
        let path = LogLayout.path(place.path, LogLayout.leaderEpochCheckpoint)
        try place.directory.restore(path, epochs.encoded()) { file in
            epochs.entries.isEmpty
                || (try? LeaderEpochCache(parsing: file.bytes ?? [], path: path))?.entries == epochs.entries
        }
    }

    /// Removes the producer snapshots that cannot be used. That is not counted as damage, because those of
    /// rolls are not synced, and so a crash may tear them.
    /// - Returns: the offsets of the others.
    private static func checkSnapshots(upTo newest: Offset, _ place: LogPlace) throws -> [Offset] {
        try place.snapshotOffsets().filter { try $0 <= newest && place.loadSnapshot(at: $0) != nil }
    }
}
