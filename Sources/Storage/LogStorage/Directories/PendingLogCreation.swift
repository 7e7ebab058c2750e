internal import Base
internal import RecordFormat
internal import SystemIO

/// The state of a new log that has never held a record and whose files are not yet durable.
///
/// One request may create thousands of partitions, and syncing them all would be slow. So a log's files are
/// only synced before its first change, by a `SavingStep`. A crash before that may lose any of the
/// files; startup then recreates the log from the cluster metadata. No record is written before the topic ID
/// is durable, because a crash could otherwise give it to a later topic of the same name.
struct PendingLogCreation {
    /// The topic ID in the unsynced `partition.metadata`; nil if that file was not written.
    var topicID: TopicID?
    /// The number that `LogDirectory.createChild` gave the log's directory. `LogDirectory.addSync` needs
    /// it to make that directory durable.
    let number: Int

    /// Whether `names` lists only files of a new, empty log. Some of those files may be missing.
    /// - Parameter allowsZeros: whether the segment may begin with zeros. The first append reserves its space
    ///   before the files are durable.
    static func isUnused(
        _ directory: String, _ names: [String], allowsZeros: Bool = false, _ fileSystem: any FileSystem
    ) throws -> Bool {
        for name in names
        where name != LogLayout.partitionMetadata && !name.hasSuffix(LogLayout.temporarySuffix) {
            guard let file = LogLayout.parse(fileName: name), file.baseOffset == .zero, file.suffix == nil,
                [.log, .offsetIndex, .timeIndex].contains(file.kind)
            else { return false }
        }
        let first = LogLayout.path(directory, LogLayout.fileName(.log, .zero))
        if try fileSystem.attributes(of: first)?.byteCount ?? 0 == 0 { return true }
        guard allowsZeros else { return false }
        let start = IOBuffer(byteCount: IOBuffer.alignedByteCount)
        _ = try fileSystem.open(first, .read).read(into: start, 0..<start.byteCount, at: 0)
        return [UInt8](copying: start.bytes).allSatisfy { $0 == 0 }
    }

    /// Collects the syncs that make the new log durable.
    func prepareSyncs(of segmentFile: any File, in place: LogPlace) throws(IOError) -> FileSyncs {
        let syncs = FileSyncs()
        if let topicID {
            // Written again, because a full disk or a failed sync may have lost the first write.
            let path = LogLayout.path(place.path, LogLayout.partitionMetadata)
            syncs.add(try PartitionMetadata(topicID: topicID).overwrite(path, place.fileSystem))
        }
        // The journal acknowledges records without a sync of this file, so its inode must be durable. And
        // if a killed process has truncated it to nothing, the disk may still have the old batches.
        syncs.add(segmentFile)
        syncs.add(directory: try place.openDirectory())
        try place.directory.addSync(ofChild: number, to: syncs)
        return syncs
    }
}

extension LogPlace {
    /// Writes the topic ID of a new log to `partition.metadata`, without a sync.
    func note(_ topicID: TopicID) throws(IOError) {
        try PartitionMetadata(topicID: topicID).writeUnsynced(
            to: LogLayout.path(path, LogLayout.partitionMetadata), fileSystem)
    }
}

extension RecoveredLog {
    /// Sets the state of a log that has never held a record.
    mutating func beginEmpty(
        at base: Offset, _ creation: PendingLogCreation, _ configuration: LogConfiguration, _ logger: Logger
    ) {
        (logStartOffset, logEndOffset, recoveryPoint, checkpointedLogStartOffset) = (base, base, base, base)
        producers = ProducerStates(
            expirationMilliseconds: configuration.producerIDExpirationMilliseconds,
            maximumCount: configuration.maximumProducerCount, logger: logger)
        producers.removeAll(endOffset: base)
        pendingCreation = creation
    }
}

extension LogRecovery {
    /// Sets up an empty log that has never held a record. Syncs nothing.
    mutating func begin(_ pendingCreation: PendingLogCreation) throws -> RecoveredLog {
        let base = opening.logStartOffset ?? .zero
        log.segments.append(try firstSegment(at: base))
        log.beginEmpty(at: base, pendingCreation, opening.configuration, logger)
        log.checkpointedRecoveryPoint = min(opening.recoveryPoint ?? .zero, base)
        return log
    }

    /// Opens the first segment's files if all exist and are empty; otherwise creates them.
    private func firstSegment(at base: Offset) throws(IOError) -> LogSegment {
        let names = Set(entries.map(\.name))
        let kinds = [LogFileKind.log, .offsetIndex, .timeIndex]
        if kinds.allSatisfy({ names.contains(LogLayout.fileName($0, base)) }) {
            let indexes = try SegmentIndexes.openForAppend(place, base, opening.configuration)
            // An index that has only preallocated space is not empty.
            if indexes.offsets.wasEmpty, indexes.times.wasEmpty {
                let files = SegmentFiles(place, base, .active)
                files.indexes = indexes
                _ = try files.file()
                return LogSegment(empty: files, now: context.now)
            }
        }
        let files = try SegmentFiles.create(place, base, opening.configuration)
        return LogSegment(empty: files, now: context.now)
    }

    /// Whether the log has never held a record and has no checkpointed offsets.
    func wasNeverUsed() throws -> Bool {
        guard opening.recoveryPoint == nil, opening.logStartOffset == nil else { return false }
        return try PendingLogCreation.isUnused(place.path, entries.map(\.name), fileSystem)
    }
}
