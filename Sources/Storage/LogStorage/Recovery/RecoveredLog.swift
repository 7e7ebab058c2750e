internal import Base
internal import RecordFormat
internal import SystemIO

/// The result of recovery, from which a `PartitionLog` is created.
struct RecoveredLog {
    var topicID: TopicID?
    var segments = SegmentList()
    var producers = ProducerStates()
    var leaderEpochs = LeaderEpochCache()
    var snapshotOffset: Offset?
    var damage: [LogDamage] = []
    var cutDamage: LogDamage?
    var leftovers = RepairLeftovers()
    var deletedFiles = DeletedFiles()
    /// Where the log has to be truncated before it is used; see `OlderLogState`.
    var olderEndOffset: Offset?
    var logStartOffset = Offset.zero
    /// Whether the log was adopted without its first segments.
    var startsLate = false
    var logEndOffset = Offset.zero
    var purgedEndOffset = Offset.zero
    /// All records below this offset are durable once `syncs` has been performed.
    var recoveryPoint = Offset.zero
    var syncs = RecoverySyncs()
    /// Set for a log that has never held a record.
    var pendingCreation: PendingLogCreation?
    /// Whether the log's files are unchanged since a clean shutdown.
    var isUntouched = false
    /// The recovery point read from the checkpoint file, capped at the log end offset.
    var checkpointedRecoveryPoint = Offset.zero
    var checkpointedLogStartOffset = Offset.zero
}

/// A recovered log that is not yet in use. The thread that recovered it passes it to the lane (thread) that
/// will own the log.
public struct RecoveredPartition: @unchecked Sendable {
    // @unchecked: the creating thread keeps no reference, and exactly one other thread takes the value over.
    public let opening: LogOpening
    public let directory: LogDirectory
    let place: LogPlace
    private(set) var contents: RecoveredLog

    public var damage: [LogDamage] { contents.damage }
    /// The damage at which recovery has ended the log. The bytes from there on are set aside as a loss.
    public var cutDamage: LogDamage? { contents.cutDamage }

    /// Whether `sync` must be called before the log is used.
    var needsSync: Bool { !contents.syncs.isEmpty }

    /// Makes the recovered files durable. Runs on any thread.
    mutating func sync() throws(LogError) {
        try directory.checkOnline()
        do { try contents.syncs.perform() } catch { throw directory.writeFailed(error) }
    }

    /// Closes the log's files if they are scarce. Call it after `sync`.
    func releaseFiles() {
        for segment in contents.segments.all { segment.releaseAfterScan() }
        if directory.fileBudget.exceeds(.recovery) { contents.segments.active.suspend() }
    }

    /// Notes the topic ID that `partition.metadata` has, or writes `topicID` there if it has none.
    mutating func identify(_ metadata: PartitionMetadata?, orWrite topicID: TopicID?) throws {
        contents.topicID = metadata?.topicID ?? topicID
        if metadata == nil, let topicID { try write(topicID) }
        // A process that was killed during the log's first append may not have synced the file.
        if metadata != nil, contents.pendingCreation == nil, opening.recoveryPoint == nil,
            contents.logEndOffset == .zero
        {
            let path = LogLayout.path(place.path, LogLayout.partitionMetadata)
            contents.syncs.add(try directory.fileSystem.open(path, .readWrite))
        }
    }

    /// Writes the topic ID to `partition.metadata` and syncs it. For a log that has never held a record, the
    /// sync is postponed until the first append.
    private mutating func write(_ topicID: TopicID) throws {
        guard contents.pendingCreation == nil else {
            contents.pendingCreation?.topicID = topicID
            return try place.note(topicID)
        }
        try PartitionMetadata(topicID: topicID).write(
            to: LogLayout.path(place.path, LogLayout.partitionMetadata), directory.fileSystem)
    }

    /// Recovers a log's files without syncing them. Call `RecoveredPartition.sync` before the log is used.
    static func recoverUnsynced(
        _ opening: LogOpening, in directory: LogDirectory, _ context: ScanContext
    ) throws(LogError) -> RecoveredPartition {
        try directory.checkOnline()
        let place = LogPlace(directory: directory, path: opening.path)
        var opening = opening
        var damagedFiles: Set<LogFileName> = []
        while true {
            var recovery = LogRecovery(opening: opening, place: place, context: context)
            do {
                return RecoveredPartition(
                    opening: opening, directory: directory, place: place, contents: try recovery.run())
            } catch {
                // Each further attempt expects damage in one more file.
                guard opening.isRepairable, let name = LogError(reading: error).damagedFile?.name,
                    name.kind == .log || name.baseOffset < opening.recoveryPoint ?? .zero,
                    damagedFiles.insert(name).inserted
                else { throw directory.writeFailed(error) }
                opening.doubtedSegments.insert(name.baseOffset)
            }
        }
    }
}

/// A place in a segment file where recovery expected a valid batch and found none. The bytes are kept.
public struct LogDamage: Sendable, Equatable {
    public let path: String
    public let position: Int64
    public let reason: String
}
