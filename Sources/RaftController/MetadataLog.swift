public import Base
public import ClusterMetadata
public import LogStorage
public import RecordFormat
internal import SystemIO

/// The metadata up to some place of the log.
public struct LoadedMetadata: Sendable {
    public var image = MetadataImage()
    /// The offset after the last record that is in the image.
    public var endOffset = Offset.zero
    /// Time of the last record.
    public var lastTimestamp = Timestamp.none
    /// A transaction of the log that has begun and not ended; its records are not in the image.
    public var transaction = MetadataTransaction()
    /// The voters that the snapshot names; nil when there is no snapshot, or it names none.
    var voters: [KRaftVoter]?
    /// Where the image began.
    public var snapshot: MetadataSnapshotID?
    /// When brokers were fenced last; for those that are fenced in the snapshot, its time.
    var fenceTimes: [Int32: Timestamp] = [:]
    /// The offset after the last record that was replayed and that Kafka cannot read.
    var unportableEndOffset = Offset.zero
}

/// `__cluster_metadata-0`: the log that holds the cluster's metadata, with its snapshots. Owned by the
/// controller's lane.
public final class MetadataLog {
    @inlinable public static var topic: String { InternalTopic.clusterMetadata.name }
    public static let partition = TopicPartition(topic: topic, partition: 0)

    /// Settings of the log: nothing is deleted but what snapshots stand for, and each append is synced.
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

    public let log: PartitionLog
    let quorumState: QuorumStateFile
    let snapshots: SnapshotFiles
    private let retention: MetadataRetention
    let logger: Logger
    private let lane: LogLane

    /// Opens the log, or makes it, before all others: what it says decides what becomes of them. The log
    /// belongs to `manager` from then on, which checkpoints and closes it.
    ///
    /// - Parameters:
    ///   - directoryPath: `metadata.log.dir`: where it is made when no directory has it; nil: the first that
    ///     works.
    public init(
        in manager: LogManager, directoryPath: String? = nil, settings: LogConfiguration = settings,
        retention: MetadataRetention = MetadataRetention(), logger: Logger
    ) throws(MetadataLogError) {
        self.retention = retention
        let store = manager.store
        let online = store.onlineDirectories
        guard
            let opened = store.directory(holding: Self.partition)
                ?? online.first(where: { $0.directory.path == directoryPath }) ?? online.first
        else { throw .log(.directoryOffline(path: "log.dirs", reason: "no log directory works")) }
        let directory = opened.directory
        do {
            log = try manager.adopt(try store.recoverLog(Self.partition, in: opened, settings: settings))
            let metadata = LogLayout.path(log.path, LogLayout.partitionMetadata)
            if try PartitionMetadata.read(metadata, directory.fileSystem) == nil {
                try PartitionMetadata(topicID: .clusterMetadata).write(to: metadata, directory.fileSystem)
            }
            // A log is durable from its first record on, this one from now on: what its node promises is kept
            // beside it, and must not go with the name of the directory, which a killed process may have made
            // in memory only.
            try directory.fileSystem.syncDirectory(directory.path)
        } catch let error as LogError {
            throw .log(error)
        } catch let error as StateFileError {
            throw .stateFile(error)
        } catch let error as IOError {
            throw .log(directory.fail(error))
        } catch {
            invariantFailed("an error of an unknown kind: \(error)")
        }
        lane = manager.lane
        quorumState = QuorumStateFile(directory: log.path, directory.fileSystem)
        snapshots = SnapshotFiles(directory: directory, path: log.path)
        self.logger = logger.named("metadata")
    }

    // MARK: Reading

    /// Loads the newest sound snapshot. What the log has after it may not be committed: the quorum says how
    /// far it is.
    func load() throws(MetadataLogError) -> LoadedMetadata {
        try Self.mapping(log.path) {
            let loaded = try loadSnapshot()
            if loaded.endOffset > log.logEndOffset {
                // What a snapshot stands for was synced before the snapshot was; only damage can lose it.
                logger.log(
                    .warn, "metadata log ends before its snapshot, begun anew behind it",
                    [
                        LogField("logEndOffset", log.logEndOffset),
                        LogField("snapshot", loaded.endOffset),
                    ])
                try log.truncateFullyAndStart(at: loaded.endOffset)
            }
            return loaded
        }
    }

    /// Gives errors of reading the kind that they have for who uses the log.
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
        } catch let error as MetadataBatchError {
            throw .unreadable(path: path, error)
        } catch {
            invariantFailed("an error of an unknown kind: \(error)")
        }
    }

    private func loadSnapshot() throws -> LoadedMetadata {
        var loaded = LoadedMetadata()
        try snapshots.removeUnfinished()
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

    /// Takes what the log has from `metadata.endOffset` up to `end` into `metadata`. All of it must be
    /// written.
    /// - Parameter applied: called with each record that was applied, in order; those of transactions when
    ///   their transaction ends.
    func replay(
        into metadata: inout LoadedMetadata, upTo end: Offset, noting delta: inout MetadataDelta,
        applied: (MetadataRecord) -> Void = { _ in }
    ) throws(MetadataLogError) {
        try Self.mapping(log.path) {
            let decompressor = Decompressor()
            let first = metadata.endOffset
            let next = try forEachBatch(from: first, below: end) { buffer, header in
                let batch = buffer.bytes(0..<header.byteCount)
                metadata.lastTimestamp = max(metadata.lastTimestamp, header.maxTimestamp)
                try MetadataBatch.forEach(in: batch, header: header, decompressor: decompressor) {
                    (entry, offset) throws(MetadataBatchError) in
                    // A snapshot may end inside a batch that another implementation wrote.
                    if offset < first || offset >= end { return }
                    try metadata.take(entry, at: offset, noting: &delta, applied)
                }
            }
            metadata.endOffset = max(first, min(next, end))
        }
    }

    /// Calls `body` with each batch from the one on that holds `offset`, in a buffer that the next one
    /// overwrites.
    /// - Returns: the offset after the last of them.
    @discardableResult
    func forEachBatch(
        from offset: Offset, below end: Offset, _ body: (IOBuffer, RecordBatchHeader) throws -> Void
    ) throws -> Offset {
        var next = offset
        while next < end {
            let read = try log.read(
                from: next, maximumByteCount: MetadataBatch.maximumByteCount, limit: .logEnd)
            guard let slice = read.slice else { break }
            var batches = BatchFile(
                file: slice.file, from: slice.position,
                endPosition: slice.position + Int64(slice.byteCount))
            while next < end, let (buffer, header) = try batches.next() {
                try body(buffer, header)
                next = header.nextOffset
            }
        }
        return next
    }

    // MARK: Writing

    /// Appends a batch; it counts when `log.syncedEndOffset` has passed it, which the log's observer hears.
    /// - Returns: the offset after it.
    func append(_ batch: [UInt8], epoch: LeaderEpoch) throws(LogError) -> Offset {
        let appended = try log.appendAsLeader(
            BufferSlice(IOBuffer(copying: batch)), leaderEpoch: epoch, origin: .coordinator, durably: true)
        return appended.lastOffset + 1
    }

    /// A snapshot of what the log holds up to `id`, to be written.
    func snapshotJob(
        _ image: MetadataImage, voters: [KRaftVoter]?, _ id: MetadataSnapshotID, lastTimestamp: Timestamp
    ) -> SnapshotJob {
        SnapshotJob(
            id, image, voters: voters, lastTimestamp: lastTimestamp, now: now, files: snapshots,
            retention: retention, logByteCount: log.byteCount)
    }

    /// What it means that a snapshot could not be written.
    func snapshotFailed(_ error: IOError) -> LogError {
        // Nothing that is needed was lost for want of room.
        if error.meansNoRoom { return .noSpace(path: log.directory.path) }
        if error.meansNoHandle { return .tooManyOpenFiles(path: log.directory.path) }
        return log.directory.fail(error)
    }

    /// Lets go of what a snapshot stands for.
    func deleteRecords(before offset: Offset) throws(LogError) {
        log.advanceHighWatermark(to: offset)
        if offset > log.logStartOffset { try log.advanceLogStart(to: offset) }
        try log.deleteOldSegments()
    }

    var now: Timestamp { Timestamp(lane.timeSource.wallClockMilliseconds()) }
}
