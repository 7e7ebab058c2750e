public import RecordFormat

/// The kind of failure that an acknowledged append survives (`dmq.ack.durability`).
public enum AckDurability: String, Sendable, CaseIterable {
    /// Appends are acknowledged after the sync, so they survive a power failure.
    case synced
    /// Appends are acknowledged once in the page cache (Kafka's default), so they survive a process crash.
    case pageCache = "page-cache"
}

/// How thoroughly the records in a client's batch are validated (`dmq.record.validation`), in addition to the
/// checksum and the header.
public enum RecordValidation: String, Sendable, CaseIterable {
    /// Records are not validated; they are stored as the producer sent them.
    case none
    /// Validates the framing of every record in uncompressed batches, at about 11 ns per record. Compressed
    /// batches are not decompressed.
    case uncompressed
    /// Validates the framing of every record, as Kafka does. Compressed batches are decompressed as a
    /// stream for this.
    case all
}

/// The codec and level with which the broker recompresses clients' batches (`compression.type`).
public struct StoredCompression: Sendable, Equatable {
    public var codec: CompressionCodec
    /// One of the codec's levels (`compression.gzip.level` and so on); nil: Kafka's default.
    public var level: Int?

    public init(_ codec: CompressionCodec, level: Int? = nil) {
        self.codec = codec
        self.level = level
    }
}

/// What happens to old records (`cleanup.policy`).
public struct CleanupPolicy: OptionSet, Sendable {
    public let rawValue: UInt8
    public init(rawValue: UInt8) { self.rawValue = rawValue }

    public static let delete = CleanupPolicy(rawValue: 1)
    public static let compact = CleanupPolicy(rawValue: 2)
}

/// The settings of one log: Kafka's topic settings, with dmq's defaults. Times are in milliseconds; -1 means
/// unlimited where noted. May be replaced while the log is open.
public struct LogConfiguration: Sendable, Equatable {
    /// `segment.bytes`: a segment is rolled before it would pass this.
    public var segmentByteCount = 1 << 30
    /// `segment.ms`: a segment is rolled when its first record is this old.
    public var segmentMilliseconds: Int64 = 7 * 24 * 3_600_000
    /// `segment.jitter.ms`: each segment subtracts a random time of up to this much from `segment.ms`.
    public var segmentJitterMilliseconds: Int64 = 0
    /// `index.interval.bytes`: the minimum number of log bytes between two index entries.
    public var indexIntervalByteCount = 4096
    /// `segment.index.bytes`: an index is full at this size, and its segment rolled.
    public var segmentIndexByteCount = 10 << 20
    /// `retention.ms`, -1: without limit.
    public var retentionMilliseconds: Int64 = 14 * 24 * 3_600_000
    /// `retention.bytes`, -1: without limit.
    public var retentionByteCount: Int64 = -1
    /// `max.message.bytes`: the largest record batch, header included.
    public var maximumBatchByteCount = 1_048_588
    /// `message.timestamp.type`.
    public var timestampType = TimestampType.createTime
    /// `message.timestamp.before.max.ms`: how far a CreateTime may lie in the past.
    public var timestampBeforeMaximumMilliseconds = Int64.max
    /// `message.timestamp.after.max.ms`: how far a CreateTime may lie in the future.
    public var timestampAfterMaximumMilliseconds: Int64 = 3_600_000
    /// `cleanup.policy`.
    public var cleanupPolicy: CleanupPolicy = .delete
    /// `min.cleanable.dirty.ratio`: a log is compacted once this share of its bytes is uncleaned.
    public var minimumCleanableDirtyRatio = 0.5
    /// `min.compaction.lag.ms`: records younger than this are not compacted.
    public var minimumCompactionLagMilliseconds: Int64 = 0
    /// `max.compaction.lag.ms`: a log with an older uncleaned record is compacted whatever its ratio.
    public var maximumCompactionLagMilliseconds = Int64.max
    /// For this time after a compaction, only the dirty ratio makes the log due. Without the pause, the
    /// cleaner would rewrite the whole log for each new segment whose records have old timestamps.
    public var overduePauseMilliseconds: Int64 = 0
    /// `delete.retention.ms`: how long compaction keeps tombstones and transaction markers.
    public var deleteRetentionMilliseconds: Int64 = 24 * 3_600_000
    /// `file.delete.delay.ms`: how long the files of a deleted segment are kept, as `.deleted`, before
    /// removal.
    public var fileDeleteDelayMilliseconds: Int64 = 60_000
    /// `producer.id.expiration.ms`: how long the state of an idle producer is kept.
    public var producerIDExpirationMilliseconds: Int64 = 24 * 3_600_000
    /// `dmq.partition.producers.max`: the most producers whose state is kept.
    public var maximumProducerCount = ProducerStates.defaultMaximumCount
    /// `dmq.ack.durability`: whether appends are acknowledged after the sync or after the write.
    public var durability = AckDurability.synced
    /// `dmq.record.validation`. A compacted log always validates all records, because each needs a key.
    public var recordValidation = RecordValidation.all
    /// `compression.type`; nil keeps the producer's codec. Batches that already use the codec are unchanged.
    public var compression: StoredCompression?
    /// `flush.messages`: a sync is requested when this many records are unsynced.
    public var flushRecordCount = Int64.max
    /// `flush.ms`: a sync is requested when a record has been unsynced this long; see
    /// `LogManager.flushOverdue`.
    public var flushMilliseconds = Int64.max
    /// `dmq.segment.preallocate`: allocates blocks ahead of the writes. A full disk is then detected before
    /// offsets are assigned, and neither write nor sync has to allocate.
    public var preallocatesSegments = true
    /// Whether appends are accepted even when free space is below `dmq.disk.reserve.bytes`. Set for the
    /// metadata log, because deleting a topic to free space requires an append to that log.
    public var usesReserve = false
    /// Nil unless the topic has `remote.storage.enable`.
    public var remoteTier: RemoteTier?
    /// Whether neither another replica nor a bucket has the records. Only recovery reads it.
    public var isOnlyCopy = false

    public init() {}

    /// The age at which the active segment is rolled. For a compacted log it is at most
    /// `max.compaction.lag.ms`, because compaction skips the active segment.
    var effectiveSegmentMilliseconds: Int64 {
        guard cleanupPolicy.contains(.compact), maximumCompactionLagMilliseconds > 0 else {
            return segmentMilliseconds
        }
        return min(segmentMilliseconds, maximumCompactionLagMilliseconds)
    }
}
