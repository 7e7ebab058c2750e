public import RecordFormat

/// The inputs for opening a log: its path, settings and checkpointed offsets.
public struct LogOpening: Sendable {
    public let partition: TopicPartition
    /// The path of the partition directory, which is created if it is missing.
    public let path: String
    public let configuration: LogConfiguration
    /// The checkpointed recovery point; if nil, all segments count as unsynced.
    public let recoveryPoint: Offset?
    /// The checkpointed log start offset; if nil, the log starts at its first segment.
    public let logStartOffset: Offset?
    /// The checkpointed offset up to which the log was compacted; nil if it never was. Compaction can have
    /// left offset gaps only below it.
    let cleanerOffset: Offset?
    /// Whether the broker shut down cleanly, after writing the checkpoints.
    public let wasShutDownCleanly: Bool
    /// The offset below which the journal has shown all records to be durable. Missing ones are damage.
    var journaledEndOffset = Offset.zero
    /// The offset below which the only copy of a log has acknowledged records as durable.
    var committedEndOffset = Offset.zero
    /// Whether the offsets are a backup's, so that any later segments are those of a newer, closed log.
    var isRestored = false
    /// What the log should have; nil if it is adopted as it is.
    var inventory: LogInventory?
    /// Whether the checkpointed offsets of an adopted log are complete and up to date.
    var hasExactOffsets = false
    /// Whether recovery goes on behind damage, because the log can be repaired by range.
    var isRepairable = false
    /// The base offsets of the segments whose damage has stopped an earlier attempt to recover the log.
    var doubtedSegments: Set<Offset> = []

    public init(
        partition: TopicPartition, path: String, configuration: LogConfiguration = LogConfiguration(),
        recoveryPoint: Offset? = nil, logStartOffset: Offset? = nil, cleanerOffset: Offset? = nil,
        wasShutDownCleanly: Bool = false
    ) {
        self.partition = partition
        self.path = path
        self.configuration = configuration
        self.recoveryPoint = recoveryPoint
        self.logStartOffset = logStartOffset
        self.cleanerOffset = cleanerOffset
        self.wasShutDownCleanly = wasShutDownCleanly
    }
}
