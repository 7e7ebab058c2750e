internal import Base
internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// The segments of a partition folder, and what its log directory says about them. Nothing here writes.
struct FolderContents: Sendable {
    let path: String
    let fileSystem: any FileSystem
    /// The base offsets of the segments, in ascending order.
    private(set) var segments: [Offset] = []
    private(set) var startOffset = Offset.zero
    /// The records below it were synced, so they must be present.
    private(set) var recoveryPoint = Offset.zero
    /// Compaction may have removed any record below it.
    private(set) var cleanedEndOffset = Offset.zero
    /// The log directories that the folder may belong to. The two differ if it is a symbolic link.
    private let parents: [String]

    /// - Parameter path: as `LogFolder.absolute` returns it.
    init(_ path: String, _ fileSystem: any FileSystem) throws {
        (self.path, self.fileSystem) = (path, fileSystem)
        parents = [LogLayout.parent(of: path), LogLayout.path(path, "..")]
        // The name is the only link to the checkpoints and the journals.
        guard let last = path.split(separator: "/").last,
            let name = LogLayout.parse(directoryName: String(last)),
            try fileSystem.attributes(of: path)?.kind == .directory
        else {
            throw DurableLogError.notALog(path: path, reason: "it is not a folder named <topic>-<partition>")
        }
        let directory =
            parents.first {
                (try? fileSystem.attributes(of: LogLayout.path($0, LogLayout.metaProperties))) != nil
            }
            ?? parents[0]
        try refuseIfInUse()
        // A lock file that cannot be opened has counted as free.
        let lock = LogLayout.path(directory, LogLayout.lockFile)
        if try fileSystem.attributes(of: lock) != nil { _ = try fileSystem.open(lock, .read) }
        try listSegments()
        startOffset = segments.first ?? .zero
        // The entries for a partition do not describe its deleted, stray or future folders.
        guard name.suffix == nil else { return }
        func checkpoint(_ file: String) throws -> Offset? {
            try OffsetCheckpoint.read(LogLayout.path(directory, file), fileSystem)?.offsets[name.partition]
        }
        let start = try checkpoint(LogLayout.logStartOffsetCheckpoint)
        let (point, cleaned) = (
            try checkpoint(LogLayout.recoveryPointCheckpoint),
            try checkpoint(LogLayout.cleanerOffsetCheckpoint)
        )
        startOffset = max(startOffset, start ?? .zero)
        (recoveryPoint, cleanedEndOffset) = (point ?? .zero, cleaned ?? .zero)
        for entry in try fileSystem.contents(ofDirectory: directory) where LogLayout.isJournal(entry.name) {
            try refuseUnreplayedRecords(of: name.partition, inJournal: LogLayout.path(directory, entry.name))
        }
    }

    func segmentPath(_ baseOffset: Offset) -> String {
        LogLayout.path(path, LogLayout.fileName(.log, baseOffset))
    }

    func refuseIfInUse() throws(DurableLogError) {
        for parent in parents where fileSystem.isLocked(LogLayout.path(parent, LogLayout.lockFile)) {
            throw .inUse(path: path)
        }
    }

    private mutating func listSegments() throws {
        for entry in try fileSystem.contents(ofDirectory: path) {
            guard let name = LogLayout.parse(fileName: entry.name), name.kind == .log else { continue }
            if name.suffix == .swap {
                throw DurableLogError.needsRecovery(
                    path: LogLayout.path(path, entry.name), reason: "is left from an unfinished compaction")
            }
            if name.suffix == nil { segments.append(name.baseOffset) }
        }
        segments.sort(by: <)
    }

    /// After a crash of dmq, a journal may have acknowledged records that their segments lack.
    private func refuseUnreplayedRecords(of partition: TopicPartition, inJournal journal: String) throws {
        let contents = try JournalContents(at: journal, fileSystem, keepsBytes: false)
        if let damage = contents.damage {
            throw DurableLogError.damaged(path: journal, position: 0, reason: damage)
        }
        let metadata = try? PartitionMetadata.read(
            LogLayout.path(path, LogLayout.partitionMetadata), fileSystem)
        try ReplayPlan(contents).forEachPart { part in
            for entry in part.joined() where entry.partition == partition && entry.endOffset > startOffset {
                guard entry.topicID == metadata?.topicID ?? entry.topicID, try !isInSegment(entry) else {
                    continue
                }
                throw DurableLogError.needsRecovery(
                    path: journal, reason: "has records of \(partition) that their segment lacks")
            }
        }
    }

    private func isInSegment(_ entry: JournalEntry) throws -> Bool {
        guard segments.contains(entry.segmentBaseOffset) else { return false }
        let stored = IOBuffer(byteCount: entry.batches.byteCount)
        let file = try fileSystem.open(segmentPath(entry.segmentBaseOffset), .read)
        return try file.read(into: stored, 0..<stored.byteCount, at: entry.position) == stored.byteCount
            && stored.holds(entry.batches, at: 0)
    }
}
