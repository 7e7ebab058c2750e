internal import RecordFormat

/// The compaction settings shared by all logs of a node: Kafka's `log.cleaner.*` settings.
public struct CleanerConfiguration: Sendable, Equatable {
    /// `log.cleaner.threads`: the number of compaction rounds that run concurrently.
    public var threadCount = 1
    /// `log.cleaner.dedupe.buffer.size`: the memory limit of a round's offset map. A round covers as many
    /// keys as fit; the next round continues from there.
    public var dedupeByteCount = 128 << 20
    /// `log.cleaner.io.buffer.load.factor`: the share of the offset map's slots that may be used.
    public var loadFactor = 0.9
    /// `log.cleaner.io.buffer.size`: bytes read or written at once; also what the throttle lets pass at once.
    public var bufferByteCount = 512 << 10
    /// `log.cleaner.io.max.bytes.per.second`: read and written by all rounds together; nil: without limit.
    public var bytesPerSecond: Double?
    /// `log.cleaner.backoff.ms`: how long to wait before looking again when no log was worth compacting.
    public var backoffMilliseconds: Int64 = 15_000
    /// Bound on the decompressed size of a batch.
    public var maximumDecompressedByteCount = Decompressor.defaultMaximumByteCount

    public init() {}
}
