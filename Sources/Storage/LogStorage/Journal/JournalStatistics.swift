/// What journals have done since the start, for metrics.
public struct JournalStatistics: Sendable {
    /// The size of the files now.
    public var fileByteCount = 0
    /// Writes of a log that were made durable by a journal instead of a sync.
    public var entryCount = 0
    /// Writes of a log that found no room in a journal.
    public var overflowCount = 0
    public var writeCount = 0
    public var writtenByteCount = 0
    public var checkpointCount = 0

    public init() {}

    /// Adds the figures of another journal.
    public mutating func add(_ other: JournalStatistics) {
        fileByteCount += other.fileByteCount
        entryCount += other.entryCount
        overflowCount += other.overflowCount
        writeCount += other.writeCount
        writtenByteCount += other.writtenByteCount
        checkpointCount += other.checkpointCount
    }
}
