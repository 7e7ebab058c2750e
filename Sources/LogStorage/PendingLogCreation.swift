internal import Base
internal import RecordFormat
internal import SystemIO

/// What a log that was just made, and has never held a record, has not brought to stable storage.
///
/// Thousands of partitions may be made by one request, and most of them get their first record much later:
/// none of their files is synced before. A crash leaves any of them, or none; a start makes the log anew
/// then, for the metadata know of it. Whatever is about to change the log calls `PartitionLog.settle` first,
/// and with that the name of the log's directory, those of its files and the ID of its topic are durable.
struct PendingLogCreation {
    /// What `partition.metadata` says, not durably yet; nil: there is no such file.
    var topicID: TopicID?
    /// Counts the directories made in the log directory: theirs is synced for all that came before.
    let number: Int

    /// Whether a directory with these files holds no more than a log before its first record, or a part of
    /// it.
    static func isUnused(_ directory: String, _ names: [String], _ fileSystem: any FileSystem) throws -> Bool
    {
        for name in names
        where name != LogLayout.partitionMetadata && !name.hasSuffix(LogLayout.temporarySuffix) {
            guard let file = LogLayout.parse(fileName: name), file.baseOffset == .zero, file.suffix == nil,
                [.log, .offsetIndex, .timeIndex].contains(file.kind)
            else { return false }
        }
        let first = LogLayout.path(directory, LogLayout.fileName(.log, .zero))
        return try fileSystem.attributes(of: first)?.byteCount ?? 0 == 0
    }
}

extension PartitionLog {
    /// Makes durable what belongs to the log before its first record.
    func settle() throws(LogError) {
        guard let birth else { return }
        do {
            if let topicID = birth.topicID {
                // With its name go those of the other files.
                try PartitionMetadata(topicID: topicID).write(
                    to: LogLayout.path(place.path, LogLayout.partitionMetadata), place.fileSystem)
            } else {
                try place.openDirectory().sync()
            }
            try directory.syncChildren(upTo: birth.number)
        } catch {
            throw directory.writeFailed(error)
        }
        self.birth = nil
    }
}

extension LogPlace {
    /// Says which topic a log is of that has never held a record.
    func note(_ topicID: TopicID) throws(IOError) {
        try PartitionMetadata(topicID: topicID).writeUnsynced(
            to: LogLayout.path(path, LogLayout.partitionMetadata), fileSystem)
    }
}

extension LogRecovery {
    /// A log that has never held a record. Nothing is synced.
    mutating func begin(_ birth: PendingLogCreation) throws -> RecoveredLog {
        let base = opening.logStartOffset ?? .zero
        log.segments.append(try firstSegment(at: base))
        log.logStartOffset = base
        log.logEndOffset = base
        log.recoveryPoint = base
        log.checkpointedLogStartOffset = base
        log.checkpointedRecoveryPoint = min(opening.recoveryPoint ?? .zero, base)
        log.producers = ProducerStates(
            expirationMilliseconds: opening.configuration.producerIDExpirationMilliseconds, logger: logger)
        log.producers.removeAll(endOffset: base)
        log.birth = birth
        return log
    }

    /// The files that are there, where they are all there and empty, or new ones in their place.
    private func firstSegment(at base: Offset) throws(IOError) -> LogSegment {
        let names = Set(entries.map(\.name))
        let kinds = [LogFileKind.log, .offsetIndex, .timeIndex]
        if kinds.allSatisfy({ names.contains(LogLayout.fileName($0, base)) }),
            let found = try LogSegment.reopenEmpty(
                baseOffset: base, place: place, configuration: opening.configuration, now: context.now)
        {
            return found
        }
        return try LogSegment.create(
            baseOffset: base, place: place, configuration: opening.configuration, now: context.now, jitter: 0)
    }

    /// Whether the log is unused, and no checkpoint names it.
    func wasNeverUsed() throws -> Bool {
        guard opening.recoveryPoint == nil, opening.logStartOffset == nil else { return false }
        return try PendingLogCreation.isUnused(place.path, entries.map(\.name), fileSystem)
    }
}
