public import Base
public import ClusterMetadata
public import LogStorage
internal import RaftConsensus
public import RecordFormat
public import SystemIO

/// The metadata that result from a snapshot and the log's records up to `endOffset`.
public struct LoadedMetadata: Sendable {
    public var image = MetadataImage()
    /// The offset after the last record that is in the image.
    public var endOffset = Offset.zero { didSet { elections.advance(to: endOffset) } }
    /// Time of the last record.
    public var lastTimestamp = Timestamp.none
    /// The open metadata transaction, if any. Its records enter the image only when it ends.
    public var transaction = MetadataTransaction()
    /// The voters listed in the snapshot; nil if there is no snapshot or it lists none.
    var voters: [KRaftVoter]?
    /// The snapshot from which the image was loaded; nil if it was built from the log alone.
    public var snapshot: MetadataSnapshotID?
    /// When each broker was last fenced. Brokers that are fenced in the snapshot get the snapshot's time.
    var fenceTimes: [Int32: Timestamp] = [:]
    /// The offset after the last replayed record that Apache Kafka cannot read; zero if there is none. Only
    /// earlier dmq releases wrote such records.
    var unportableEndOffset = Offset.zero
    /// Whether a batch is known to begin at `endOffset`. A snapshot of Apache Kafka may end inside one.
    var endsWithBatch = false
    var elections = ElectionHistory()
}

/// `__cluster_metadata-0`: the log that holds the cluster's metadata, with its snapshots. Owned by the
/// controller's lane.
public final class MetadataLog {
    @inlinable public static var topic: String { InternalTopic.clusterMetadata.name }
    public static let partition = TopicPartition(topic: topic, partition: 0)

    /// The settings of the metadata log: no retention by time or size, because only records covered by a
    /// snapshot may be deleted, and every append is synced.
    public static var settings: LogConfiguration {
        var settings = LogConfiguration()
        settings.segmentByteCount = 16 << 20
        settings.segmentIndexByteCount = 1 << 20
        settings.retentionMilliseconds = -1
        settings.retentionByteCount = -1
        settings.maximumBatchByteCount = MetadataBatch.maximumByteCount
        settings.durability = .synced
        settings.usesReserve = true
        return settings
    }

    /// A repair replaces the log.
    public private(set) var log: PartitionLog
    let folder: MetadataFolder
    let stateWriter: QuorumStateWriter
    private let committedWriter: CommittedOffsetWriter
    /// The damage that `init` has found, or nil.
    let damageAtStart: String?
    /// How far the log may have reached before it was damaged; nil when it has all those records again.
    var formerEnd: OffsetAndEpoch?
    private let manager: LogManager
    private let retention: MetadataRetention
    let logger: Logger

    var snapshots: SnapshotFiles { folder.snapshots }
    var store: LogStore { manager.store }
    var worker: FileWorker { manager.fileWorker }

    /// Opens or creates the metadata log. Do this before opening the logs of partitions, because the metadata
    /// say which partitions belong to this node. `manager` then owns the log, and checkpoints and closes it.
    ///
    /// - Parameters:
    ///   - directoryPath: `metadata.log.dir`, where the log is created if no log directory has it. Nil
    ///     selects the first online directory.
    public init(
        in manager: LogManager, directoryPath: String? = nil, settings: LogConfiguration = settings,
        retention: MetadataRetention = MetadataRetention(), onLoss: MetadataLossPolicy = .refuse,
        logger: Logger
    ) throws(MetadataLogError) {
        self.retention = retention
        self.manager = manager
        self.logger = logger.named("metadata")
        let folder = MetadataFolder(opened: try Self.directory(in: manager.store, directoryPath, onLoss))
        self.folder = folder
        let opening = try Self.mapping(folder.path) {
            try MetadataOpening.atStart(folder, settings, manager.store, onLoss)
        }
        log = try Self.adopt(opening, manager)
        stateWriter = QuorumStateWriter(folder, stored: opening.election)
        committedWriter = CommittedOffsetWriter(folder, manager.fileWorker)
        damageAtStart = opening.cause
        formerEnd = opening.formerEnd
    }

    private static func directory(
        in store: LogStore, _ wanted: String?, _ policy: MetadataLossPolicy
    ) throws(MetadataLogError) -> OpenedDirectory {
        let hasOwnDirectory = store.metadataOnlyPath != nil
        if !hasOwnDirectory, let holder = store.directory(holding: partition) { return holder }
        let (online, wanted) = (store.onlineDirectories, store.metadataOnlyPath ?? wanted)
        let usual = store.status.first { $0.path == wanted } ?? store.status[0]
        // The only voter would begin an empty cluster, to which all its other logs are strays.
        if let failure = usual.failure,
            hasOwnDirectory || !policy.namesOthers && online.contains(where: holdsLogs)
        {
            throw .log(.directoryOffline(path: usual.path, reason: "it has the metadata log: \(failure)"))
        }
        guard let opened = online.first(where: { $0.directory.path == wanted }) ?? online.first else {
            throw .log(.directoryOffline(path: "log.dirs", reason: "all log directories are offline"))
        }
        return opened
    }

    private static func holdsLogs(_ opened: OpenedDirectory) -> Bool {
        let entries = try? opened.directory.fileSystem.contents(ofDirectory: opened.directory.path)
        return entries?.contains { $0.kind == .directory && LogLayout.parse(directoryName: $0.name) != nil }
            ?? true
    }

    /// The path of a topic's partition in the directory at `path`; nil if it has none.
    /// - Parameter directories: the node's log directories, which may be named like partitions.
    public static func anyPartition(
        in path: String, besides directories: [String], _ fileSystem: any FileSystem
    ) throws(IOError) -> String? {
        let names = try fileSystem.contents(ofDirectory: path).filter { $0.kind == .directory }.map(\.name)
        let found = names.filter { name in
            LogLayout.parse(directoryName: name).map { $0.suffix == nil && $0.partition != partition }
                ?? false
        }
        return found.map { LogLayout.path(path, $0) }
            .filter { !LogLayout.isFolder($0, ofDirectories: directories) }.min()
    }

    private static func adopt(
        _ opening: MetadataOpening, _ manager: LogManager
    ) throws(MetadataLogError) -> PartitionLog {
        let log: PartitionLog
        do { log = try manager.adopt(opening.recovered) } catch { throw .log(error) }
        log.advanceHighWatermark(to: opening.committedOffset)
        return log
    }

    /// Continues with the files that a repair has left.
    func reopen(_ opening: MetadataOpening) throws(MetadataLogError) {
        log = try Self.adopt(opening, manager)
        stateWriter.stored = opening.election
        formerEnd = opening.formerEnd
        storeCommittedOffset(again: true)
    }

    /// Whether no write of the log or of the files beside it is under way.
    var isQuiet: Bool {
        log.syncedEndOffset >= log.logEndOffset && !stateWriter.isWriting && !committedWriter.isWriting
    }

    /// Neither a crash nor a truncation removes the records below this offset.
    var stableEndOffset: Offset { min(log.highWatermark, log.syncedEndOffset) }

    /// Queues a write of `stableEndOffset`, if that has changed or `again` is set.
    func storeCommittedOffset(again: Bool = false) {
        if again { committedWriter.forgetFile() }
        committedWriter.note(stableEndOffset)
    }

    // MARK: Reading

    /// Loads the newest valid snapshot. The records after it are not applied, because they may be uncommitted
    /// until Raft reports a high watermark.
    func load() throws(MetadataLogError) -> LoadedMetadata {
        try Self.mapping(log.path) {
            let loaded = try loadSnapshot()
            if loaded.endOffset > log.logEndOffset {
                // The log ends before its snapshot does. The log must be damaged, because records are always
                // synced before a snapshot includes them.
                logger.log(
                    .warn, "metadata log ends before its snapshot, reset to the snapshot's end",
                    [
                        LogField("logEndOffset", log.logEndOffset),
                        LogField("snapshot", loaded.endOffset),
                    ])
                try log.truncateFullyAndStart(at: loaded.endOffset)
            }
            return loaded
        }
    }

    /// Runs `body`, and converts the errors that it throws to `MetadataLogError`.
    static func mapping<Value>(
        _ path: String, _ body: () throws -> Value
    ) throws(MetadataLogError) -> Value {
        do {
            return try body()
        } catch let error as MetadataLogError {
            throw error
        } catch let error as LogError {
            throw .log(error)
        } catch let error as IOError {
            throw .log(.io(error))
        } catch let error as StateFileError {
            if case .io(let cause) = error { throw .log(.io(cause)) }
            throw .stateFile(error)
        } catch let error as MetadataBatchError {
            throw .unreadable(path: path, error)
        } catch {
            invariantFailed("an error of an unknown kind: \(error)")
        }
    }

    private func loadSnapshot() throws -> LoadedMetadata {
        var loaded = LoadedMetadata()
        try snapshots.removeLeftovers()
        for id in try snapshots.list() where loaded.snapshot == nil {
            do throws(SnapshotFileError) {
                loaded = try snapshots.read(id)
            } catch {
                if case .io(let error) = error { throw error }
                logger.log(
                    .error, "metadata snapshot cannot be read, an older one is used",
                    [LogField("snapshot", id), LogField("reason", error)])
            }
        }
        if log.logStartOffset > loaded.endOffset {
            throw MetadataLogError.gap(
                path: log.path, logStartOffset: log.logStartOffset, snapshot: loaded.snapshot)
        }
        return loaded
    }

    /// Applies the log's records from `metadata.endOffset` up to `end` to `metadata`. They must already be
    /// written to the file. No batch is begun at or after `pause`.
    /// - Parameter applied: called with each applied record, in order. Records of a transaction are applied
    ///   when the transaction ends.
    func replay(
        into metadata: inout LoadedMetadata, upTo end: Offset, pausingAt pause: Offset? = nil,
        noting delta: inout MetadataDelta,
        applied: (MetadataRecord) -> Void = { _ in }
    ) throws(MetadataLogError) {
        try Self.mapping(log.path) {
            let decompressor = Decompressor()
            let first = metadata.endOffset
            try forEachBatch(
                from: first, below: min(pause ?? end, end), beginsWithBatch: metadata.endsWithBatch
            ) {
                buffer, header in
                let batch = buffer.bytes(0..<header.byteCount)
                metadata.lastTimestamp = max(metadata.lastTimestamp, header.maxTimestamp)
                try MetadataBatch.forEach(in: batch, header: header, decompressor: decompressor) {
                    (entry, offset) throws(MetadataBatchError) in
                    // Skip records outside the requested range. A snapshot that Apache Kafka wrote may end in
                    // the middle of a batch.
                    if offset < first || offset >= end { return }
                    if case .control(.leaderChange) = entry { metadata.elections.addElection(header) }
                    try metadata.applyEntry(entry, at: offset, noting: &delta, applied)
                }
                // After each batch, so that a replay can continue where damage has stopped it.
                metadata.endOffset = min(header.nextOffset, end)
                metadata.endsWithBatch = header.nextOffset <= end
            }
        }
    }

    /// Calls `body` with each batch below `end`, starting with the one that contains `offset`, after checking
    /// its checksum, offset and epoch. All calls share one buffer, so `body` must not keep it.
    /// - Parameter byteLimit: ends the calls before a batch that would exceed it, unless that is the first.
    func forEachBatch(
        from offset: Offset, below end: Offset, beginsWithBatch: Bool = false, byteLimit: Int = .max,
        _ body: (IOBuffer, RecordBatchHeader) throws -> Void
    ) throws {
        var (next, byteCount) = (offset, 0)
        func misplaced() -> MetadataLogError { .misplacedBatch(path: log.path, offset: next) }
        while next < end {
            let read = try log.read(
                from: next, maximumByteCount: min(byteLimit, MetadataBatch.maximumByteCount), limit: .logEnd)
            guard let slice = read.slice, slice.byteCount > 0 else { throw misplaced() }
            var batches = BatchFile(
                file: slice.file, from: slice.position,
                endPosition: slice.position + Int64(slice.byteCount))
            while next < end, let (buffer, header) = try batches.nextVerified() {
                let mayBeInside = next == offset && !beginsWithBatch
                guard header.baseOffset == next || mayBeInside && header.baseOffset < next,
                    header.nextOffset > next, header.partitionLeaderEpoch == log.leaderEpoch(at: next)
                else { throw misplaced() }
                byteCount += header.byteCount
                if byteCount > byteLimit, next > offset { return }
                try body(buffer, header)
                next = header.nextOffset
            }
        }
    }

    // MARK: Writing

    /// Queues a batch for appending. The batch is durable once `log.syncedEndOffset` reaches the returned
    /// offset. The log notifies its observer when that happens.
    /// - Returns: the offset after the batch.
    func append(_ batch: [UInt8], epoch: LeaderEpoch) throws(LogError) -> Offset {
        let appended = try log.appendAsLeader(
            BufferSlice(IOBuffer(copying: batch)), leaderEpoch: epoch, origin: .coordinator, durably: true)
        return appended.lastOffset + 1
    }

    /// Creates the job that writes `metadata` as the snapshot `id`.
    func snapshotJob(
        _ metadata: LoadedMetadata, voters: [KRaftVoter]?, _ id: MetadataSnapshotID
    ) -> SnapshotJob {
        SnapshotJob(
            id, metadata, voters: voters, now: now, files: snapshots,
            retention: retention, logByteCount: log.byteCount)
    }

    /// Converts a failed snapshot write to a `LogError`. Takes the log directory offline, unless the cause is
    /// a lack of disk space or file descriptors.
    func snapshotFailed(_ error: IOError) -> LogError {
        // A full disk is not fatal: the log still has all records.
        if error.meansNoRoom { return .noSpace(path: log.directory.path) }
        if error.meansNoHandle { return .tooManyOpenFiles(path: log.directory.path) }
        return log.directory.fail(error)
    }

    /// Deletes the records before `offset`, which a snapshot must cover.
    func deleteRecords(before offset: Offset) throws(LogError) {
        log.advanceHighWatermark(to: offset)
        if offset > log.logStartOffset { try log.advanceLogStart(to: offset) }
        try log.retention.deleteOldSegments()
    }

    var now: Timestamp { Timestamp(manager.lane.timeSource.wallClockMilliseconds()) }
}
