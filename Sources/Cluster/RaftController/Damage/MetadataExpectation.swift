internal import ClusterMetadata
internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// What the files of the metadata log must hold: by the checkpoints at a start, and by the memory of a node
/// that runs.
struct MetadataExpectation: Sendable {
    var startOffset: Offset
    /// No crash can have torn the records below this offset.
    var syncedEndOffset: Offset
    /// The indexes and leader epochs below this offset were synced.
    let recoveryPoint: Offset
    let epochs: [EpochEntry]
    /// The epoch of the node, if that is certain. No batch has a higher one.
    var highestEpoch: LeaderEpoch?
    private(set) var wasClosed = false
    /// If so, the files may change above `syncedEndOffset` while they are read.
    private(set) var isRunning = false
    private(set) var snapshot: MetadataSnapshotID?
    private(set) var electionState: QuorumState?

    /// For a log that is not open yet.
    init(_ folder: MetadataFolder) throws(IOError) {
        let known = folder.opened.checkpoints[MetadataLog.partition]
        startOffset = known.logStartOffset ?? .zero
        recoveryPoint = known.recoveryPoint ?? .zero
        syncedEndOffset = recoveryPoint
        epochs = try DerivedFiles.leaderEpochs(in: folder)?.entries ?? []
        wasClosed = folder.opened.wasShutDownCleanly
    }

    /// For an open log, up to an offset that is synced.
    init(_ open: MetadataLog, upTo end: Offset, snapshot: MetadataSnapshotID?) {
        startOffset = open.log.logStartOffset
        syncedEndOffset = end
        recoveryPoint = min(open.log.checkpoints.recoveryPoint, end)
        epochs = open.log.knownLeaderEpochs
        isRunning = true
        self.snapshot = snapshot
        electionState = open.stateWriter.stored.confirmed
    }

    /// Whether the node has neither replaced nor deleted files between the two expectations.
    func hasSameFiles(as other: MetadataExpectation) -> Bool {
        startOffset == other.startOffset && snapshot == other.snapshot && electionState == other.electionState
    }
}
