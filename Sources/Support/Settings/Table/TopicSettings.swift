/// The topic settings: Kafka's under their usual names, and dmq's own.
public enum TopicSettings {
    // MARK: Segments

    public static let segmentBytes = TopicSetting<Int>(
        "segment.bytes", default: 1 << 30, .atLeast(14), .bytes,
        broker: [SettingSynonym("log.segment.bytes")],
        meaning: "the maximum size in bytes of a segment; a batch that would exceed it starts a new segment")
    public static let segmentMilliseconds = TopicSetting<Int64>(
        "segment.ms", default: 7 * day, .atLeast(1), .milliseconds,
        broker: [SettingSynonym("log.roll.ms"), .hours("log.roll.hours")],
        meaning: "an append starts a new segment if the first record of the active one is more"
            + " than this many milliseconds old")
    public static let segmentJitterMilliseconds = TopicSetting<Int64>(
        "segment.jitter.ms", default: 0, .atLeast(0), .milliseconds,
        broker: [SettingSynonym("log.roll.jitter.ms"), .hours("log.roll.jitter.hours")],
        meaning: "each segment subtracts a random time of up to this many milliseconds from"
            + " `segment.ms`, so that segments do not all roll at once")
    public static let segmentIndexBytes = TopicSetting<Int>(
        "segment.index.bytes", default: 10 << 20, .atLeast(4), .bytes,
        broker: [SettingSynonym("log.index.size.max.bytes")],
        meaning: "the maximum size in bytes of a segment's offset index and of its time index; a"
            + " full index starts a new segment")
    public static let indexIntervalBytes = TopicSetting<Int>(
        "index.interval.bytes", default: 4096, .atLeast(0), .bytes,
        broker: [SettingSynonym("log.index.interval.bytes")],
        meaning: "the minimum bytes of record batches between two index entries")
    public static let preallocate = TopicSetting<Bool>(
        "preallocate", default: false, broker: [SettingSynonym("log.preallocate")],
        meaning:
            "if true, disk blocks are allocated ahead of writes even if `dmq.segment.preallocate` is false")
    public static let preallocateSegments = TopicSetting<Bool>(
        "dmq.segment.preallocate", default: true, broker: [SettingSynonym("dmq.segment.preallocate")],
        meaning: "whether disk blocks are allocated ahead of writes, a part of a segment at a time")
    public static let fileDeleteDelayMilliseconds = TopicSetting<Int64>(
        "file.delete.delay.ms", default: 60_000, .atLeast(0), .milliseconds,
        broker: [SettingSynonym("log.segment.delete.delay.ms")],
        meaning: "milliseconds for which the renamed files of a deleted segment stay on disk")

    // MARK: Retention and compaction

    public static let cleanupPolicy = TopicSetting<[CleanupChoice]>(
        "cleanup.policy", default: [.delete], .different, broker: [SettingSynonym("log.cleanup.policy")],
        meaning: "how old records are removed: `delete` by age or size, `compact` by key, or both;"
            + " empty: they are kept")
    public static let retentionMilliseconds = TopicSetting<Int64>(
        "retention.ms", default: 14 * day, .atLeast(-1), .milliseconds,
        broker: [
            SettingSynonym("log.retention.ms"), .minutes("log.retention.minutes"),
            .hours("log.retention.hours"),
        ],
        meaning:
            "a segment is deleted when its newest record is older than this many milliseconds; -1: no limit")
    public static let retentionBytes = TopicSetting<Int64>(
        "retention.bytes", default: -1, .atLeast(-1), .bytes,
        broker: [SettingSynonym("log.retention.bytes")],
        meaning:
            "the size in bytes of a partition beyond which its oldest segments are deleted; -1: no limit")
    public static let minimumCleanableDirtyRatio = TopicSetting<Double>(
        "min.cleanable.dirty.ratio", default: 0.5, .numbers(0...1), .share,
        broker: [SettingSynonym("log.cleaner.min.cleanable.ratio")],
        meaning: "a log is compacted when the fraction of its bytes that have not been compacted"
            + " yet exceeds this value")
    public static let minimumCompactionLagMilliseconds = TopicSetting<Int64>(
        "min.compaction.lag.ms", default: 0, .atLeast(0), .milliseconds,
        broker: [SettingSynonym("log.cleaner.min.compaction.lag.ms")],
        meaning: "records younger than this many milliseconds are not compacted")
    public static let maximumCompactionLagMilliseconds = TopicSetting<Int64>(
        "max.compaction.lag.ms", default: .max, .atLeast(1), .milliseconds,
        broker: [SettingSynonym("log.cleaner.max.compaction.lag.ms")],
        meaning: "a log with an uncompacted record older than this many milliseconds is compacted"
            + " regardless of `min.cleanable.dirty.ratio`; by default `segment.ms`, but at least a day"
    )
    public static let deleteRetentionMilliseconds = TopicSetting<Int64>(
        "delete.retention.ms", default: day, .atLeast(0), .milliseconds,
        broker: [SettingSynonym("log.cleaner.delete.retention.ms")],
        meaning: "milliseconds for which compaction keeps tombstones and transaction markers")

    // MARK: Protection

    public static let isProtected = TopicSetting<Bool>(
        "dmq.protected", default: false,
        meaning: "whether the topic's deletion, DeleteRecords, and changes of settings that would remove more"
            + " of its records are refused")
    public static let deleteGraceMilliseconds = TopicSetting<Int64>(
        "dmq.delete.grace.ms", default: 0, .atLeast(0), .milliseconds,
        broker: [SettingSynonym("dmq.delete.grace.ms")],
        meaning: "milliseconds for which a deleted topic keeps its name and records, so that"
            + " `dmq topic undelete` can bring it back; 0: it is removed at once")

    // MARK: Tiered storage

    public static let remoteStorageEnable = TopicSetting<Bool>(
        "remote.storage.enable", default: false,
        meaning: "whether closed segments are uploaded to `dmq.remote.storage.url`; `retention.ms` and"
            + " `retention.bytes` then cover both tiers")
    public static let localRetentionMilliseconds = TopicSetting<Int64>(
        "local.retention.ms", default: -2, .atLeast(-2), .milliseconds,
        broker: [SettingSynonym("log.local.retention.ms")],
        meaning: "an uploaded segment leaves the disk when its newest record is older than this many"
            + " milliseconds; -1: no limit; -2: as `retention.ms`")
    public static let localRetentionBytes = TopicSetting<Int64>(
        "local.retention.bytes", default: -2, .atLeast(-2), .bytes,
        broker: [SettingSynonym("log.local.retention.bytes")],
        meaning: "the size in bytes of a replica beyond which uploaded segments leave the disk; -1: no"
            + " limit; -2: as `retention.bytes`")
    public static let remoteCopyDisable = TopicSetting<Bool>(
        "remote.log.copy.disable", default: false,
        meaning: "whether uploads are stopped; uploaded records stay readable until retention deletes them")
    public static let remoteDeleteOnDisable = TopicSetting<Bool>(
        "remote.log.delete.on.disable", default: false,
        meaning: "must be true to switch `remote.storage.enable` off, which deletes the uploaded segments")
    public static let remoteUploadMilliseconds = TopicSetting<Int64>(
        "dmq.remote.upload.interval.ms", default: 3_600_000, .atLeast(1, or: -1), .milliseconds,
        broker: [SettingSynonym("dmq.remote.upload.interval.ms")],
        meaning: "the active segment of a tiered partition is closed and uploaded after this many"
            + " milliseconds, even if it is idle; -1: never")
    public static let remoteRestoreFolder = TopicSetting<String>(
        "dmq.remote.restore.folder", default: "",
        meaning: "the folder in the bucket whose segments a new topic takes over; `dmq restore` sets it,"
            + " and the controller removes it when all partitions are restored")

    // MARK: Records

    public static let maximumMessageBytes = TopicSetting<Int>(
        "max.message.bytes", default: 1_048_588, .atLeast(0), .bytes,
        broker: [SettingSynonym("message.max.bytes")],
        meaning: "the maximum size in bytes of a record batch, including its header")
    public static let compressionType = TopicSetting<CompressionChoice>(
        "compression.type", default: .producer, broker: [SettingSynonym("compression.type")],
        meaning: "the codec with which batches are stored; `producer` keeps each batch as it was sent")
    public static let gzipLevel = TopicSetting<Int>(
        "compression.gzip.level", default: -1, .integers(1...9, or: -1),
        broker: [SettingSynonym("compression.gzip.level")],
        meaning: "the compression level for `compression.type=gzip`; -1: zlib's default")
    public static let lz4Level = TopicSetting<Int>(
        "compression.lz4.level", default: 9, .integers(1...17),
        broker: [SettingSynonym("compression.lz4.level")],
        meaning: "the compression level for `compression.type=lz4`")
    public static let zstdLevel = TopicSetting<Int>(
        "compression.zstd.level", default: 3, .integers(-131_072...22),
        broker: [SettingSynonym("compression.zstd.level")],
        meaning: "the compression level for `compression.type=zstd`")
    public static let timestampType = TopicSetting<TimestampChoice>(
        "message.timestamp.type", default: .createTime,
        broker: [SettingSynonym("log.message.timestamp.type")],
        meaning: "the source of record timestamps: the producer (CreateTime) or the broker's clock"
            + " at the append (LogAppendTime)")
    public static let timestampBeforeMaximumMilliseconds = TopicSetting<Int64>(
        "message.timestamp.before.max.ms", default: .max, .atLeast(0), .milliseconds,
        broker: [SettingSynonym("log.message.timestamp.before.max.ms")],
        meaning:
            "a CreateTime timestamp more than this many milliseconds behind the broker's clock is rejected")
    public static let timestampAfterMaximumMilliseconds = TopicSetting<Int64>(
        "message.timestamp.after.max.ms", default: 3_600_000, .atLeast(0), .milliseconds,
        broker: [SettingSynonym("log.message.timestamp.after.max.ms")],
        meaning:
            "a CreateTime timestamp more than this many milliseconds ahead of the broker's clock is rejected")
    public static let recordValidation = TopicSetting<RecordValidationChoice>(
        "dmq.record.validation", default: .all, broker: [SettingSynonym("dmq.record.validation")],
        meaning: "the batches in which each record's framing is checked, in addition to checksum"
            + " and header: `all`, as in Kafka, `uncompressed` ones, or `none`; compacted topics"
            + " and recompressed batches are always checked")

    // MARK: Durability and replication

    public static let durability = TopicSetting<DurabilityChoice>(
        "dmq.ack.durability", default: .synced, broker: [SettingSynonym("dmq.ack.durability")],
        meaning: "when an `acks=all` append is acknowledged: `synced` once it is on disk and"
            + " survives a power cut; `page-cache` once it is written and survives a crash of"
            + " the process, as in Kafka by default")
    public static let flushMessages = TopicSetting<Int64>(
        "flush.messages", default: .max, .atLeast(1), .none,
        broker: [SettingSynonym("log.flush.interval.messages")],
        meaning: "a log is synced when this many records are unsynced; useful with"
            + " `dmq.ack.durability=page-cache`")
    public static let flushMilliseconds = TopicSetting<Int64>(
        "flush.ms", default: .max, .atLeast(0), .milliseconds,
        broker: [
            SettingSynonym("log.flush.interval.ms"), SettingSynonym("log.flush.scheduler.interval.ms"),
        ],
        meaning: "a log is synced at the latest this many milliseconds after an append; useful"
            + " with `dmq.ack.durability=page-cache`")
    public static let minimumInSyncReplicas = TopicSetting<Int>(
        "min.insync.replicas", default: 2, .atLeast(1), broker: [SettingSynonym("min.insync.replicas")],
        meaning: "appends with `acks=all` are rejected while fewer replicas than this are in sync;"
            + " the default is 1 for a topic with one replica")
    public static let takesDeadLetters = TopicSetting<Bool>(
        "errors.deadletterqueue.group.enable", default: false,
        meaning: "whether share groups may write their dead letters to the topic")
    public static let queueOwner = TopicSetting<String>(
        "dmq.queue.owner", default: "",
        meaning: "the queue with which `dmq queue delete` may delete the topic; `dmq queue create` sets it"
            + " on the topics that it creates")
    public static let uncleanLeaderElection = TopicSetting<Bool>(
        "unclean.leader.election.enable", default: false,
        broker: [SettingSynonym("unclean.leader.election.enable")],
        meaning: "whether an out-of-sync replica may become leader if no in-sync replica is"
            + " available, which can lose records")
    public static let leaderThrottledReplicas = TopicSetting<[ThrottledReplica]>(
        "leader.replication.throttled.replicas", default: [],
        meaning: "the replicas to which `leader.replication.throttled.rate` applies, each as"
            + " `PARTITION:BROKER`; `*`: all")
    public static let followerThrottledReplicas = TopicSetting<[ThrottledReplica]>(
        "follower.replication.throttled.replicas", default: [],
        meaning: "the replicas to which `follower.replication.throttled.rate` applies, each as"
            + " `PARTITION:BROKER`; `*`: all")
    public static let balancerExclude = TopicSetting<Bool>(
        "dmq.balancer.exclude", default: false,
        meaning: "whether the balancer leaves the topic's replicas and leaders where they are, except on"
            + " brokers that are lost or drained")

    private static let day: Int64 = 86_400_000

    private static let table: [(SettingDescriptor, [SettingDescriptor])] = [
        row(segmentBytes), row(segmentMilliseconds), row(segmentJitterMilliseconds), row(segmentIndexBytes),
        row(indexIntervalBytes), row(preallocate), row(preallocateSegments),
        row(fileDeleteDelayMilliseconds), row(cleanupPolicy), row(retentionMilliseconds),
        row(retentionBytes), row(minimumCleanableDirtyRatio), row(minimumCompactionLagMilliseconds),
        row(maximumCompactionLagMilliseconds), row(deleteRetentionMilliseconds), row(maximumMessageBytes),
        row(remoteStorageEnable), row(localRetentionMilliseconds), row(localRetentionBytes),
        row(remoteCopyDisable), row(remoteDeleteOnDisable), row(remoteUploadMilliseconds),
        row(remoteRestoreFolder),
        row(compressionType), row(gzipLevel), row(lz4Level), row(zstdLevel), row(timestampType),
        row(timestampBeforeMaximumMilliseconds), row(timestampAfterMaximumMilliseconds),
        row(recordValidation), row(durability), row(flushMessages), row(flushMilliseconds),
        row(takesDeadLetters), row(queueOwner), row(isProtected), row(deleteGraceMilliseconds),
        row(minimumInSyncReplicas), row(uncleanLeaderElection), row(leaderThrottledReplicas),
        row(followerThrottledReplicas), row(balancerExclude), row(leaderRack), row(replicatesThroughBucket),
        row(keyValidation), row(valueValidation), row(keySubject), row(valueSubject), row(schemaCheck),
        row(schemaViolations), row(schemaWriter),
    ]

    private static func row<Value>(
        _ setting: TopicSetting<Value>
    ) -> (SettingDescriptor, [SettingDescriptor]) {
        (setting.descriptor, setting.brokerDescriptors)
    }

    /// All topic settings, in the order of docs/reference/configuration.md.
    public static let all: [SettingDescriptor] = table.map(\.0)
    /// The broker settings that provide defaults for topics.
    static let brokerDefaults: [SettingDescriptor] = table.flatMap(\.1)
}
