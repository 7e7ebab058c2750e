internal import RecordFormat

/// The compaction settings shared by all logs of a node: Kafka's `log.cleaner.*` settings.
public struct CleanerConfiguration: Sendable, Equatable {
    /// `log.cleaner.threads`: the number of compaction rounds that run concurrently.
    public var threadCount = 1
    /// `log.cleaner.dedupe.buffer.size`: the memory limit of the map from keys to their latest offsets. One
    /// compaction round handles as many keys as fit; the next round continues from there.
    public var dedupeByteCount = 128 << 20
    /// `log.cleaner.io.buffer.load.factor`: the share of the offset map's slots that may be used.
    public var loadFactor = 0.9
    /// `log.cleaner.io.buffer.size`: the number of bytes that compaction reads or writes at once.
    public var bufferByteCount = 512 << 10
    /// `log.cleaner.io.max.bytes.per.second`: the limit on all reads and writes of compaction; nil means no
    /// limit.
    public var bytesPerSecond: Double?
    /// `log.cleaner.backoff.ms`: how long to wait before looking again when no log was worth compacting.
    public var backoffMilliseconds: Int64 = 15_000
    /// Bound on the decompressed size of a batch.
    public var maximumDecompressedByteCount = Decompressor.defaultMaximumByteCount

    public init() {}
}
