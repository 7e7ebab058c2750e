/// Settings for topics, logs on disk and compaction.
extension BrokerSettings {
    public static let partitionCount = BrokerSetting<Int>(
        "num.partitions", default: 1, .atLeast(1),
        meaning: "the number of partitions of a topic that is created without one")
    public static let replicationFactor = BrokerSetting<Int>(
        "default.replication.factor", default: -1, .integers(1...Int64(Int16.max), or: -1),
        meaning: "the replication factor of a topic that is created without one;"
            + " -1: one replica per broker, up to three, growing as brokers join")
    public static let autoCreateTopics = BrokerSetting<Bool>(
        "auto.create.topics.enable", default: true,
        meaning:
            "whether a missing topic is created when a client requests its metadata and allows the creation")
    public static let deleteTopics = BrokerSetting<Bool>(
        "delete.topic.enable", default: true,
        meaning: "whether topics can be deleted")
    public static let fetchMaximumBytes = BrokerSetting<Int>(
        "fetch.max.bytes", default: 55 << 20, .atLeast(1024), .bytes,
        meaning: "the maximum bytes of records in one fetch response, even if the client requests more")
    public static let fetchSessionSlots = BrokerSetting<Int>(
        "max.incremental.fetch.session.cache.slots", default: 1000, .atLeast(0),
        meaning: "the number of fetch sessions that a broker keeps; up to twice as many if its lanes are"
            + " used unevenly; a client without a session lists all its partitions in every fetch")
    public static let maximumPartitionsPerRequest = BrokerSetting<Int>(
        "max.request.partition.size.limit", default: 2000, .atLeast(1),
        meaning: "the maximum number of partitions in one DescribeTopicPartitions response")
    public static let producerIDExpirationMilliseconds = BrokerSetting<Int>(
        "producer.id.expiration.ms", default: 86_400_000, .atLeast(1), .milliseconds, .clusterWide,
        meaning: "a partition drops the state of an idempotent producer that has not written to it"
            + " for this many milliseconds")
    /// The upper bound keeps a snapshot of the producers readable.
    public static let maximumPartitionProducers = BrokerSetting<Int>(
        "dmq.partition.producers.max", default: 100_000, .integers(1...5_000_000),
        meaning: "the most idempotent producers whose state one partition keeps; beyond it, those"
            + " that have been idle for longest expire early")
    public static let maximumBrokerPartitions = BrokerSetting<Int>(
        "dmq.broker.partitions.max", default: 100_000, .atLeast(1), .none, .clusterWide,
        meaning: "the most partition replicas that the controller places on one broker")
    public static let topicRules = BrokerSetting<TopicRules>(
        "dmq.topic.rules", default: TopicRules(), .any, .none, .clusterWide,
        meaning: "limits for new and changed topics, as in"
            + " `orders.*:replicas=3..,*:partitions=..100,*:retention.ms=1h..30d`; the longest prefix applies"
    )

    static let topics = SettingFamily(
        title: "Topics and their clients", introduction: "",
        settings: [
            partitionCount.descriptor, replicationFactor.descriptor, autoCreateTopics.descriptor,
            deleteTopics.descriptor, fetchMaximumBytes.descriptor, fetchSessionSlots.descriptor,
            maximumPartitionsPerRequest.descriptor, producerIDExpirationMilliseconds.descriptor,
            maximumPartitionProducers.descriptor, maximumBrokerPartitions.descriptor, topicRules.descriptor,
        ])

    public static let retentionCheckMilliseconds = BrokerSetting<Int64>(
        "log.retention.check.interval.ms", default: 300_000, .atLeast(1), .milliseconds,
        meaning: "milliseconds between checks for segments that retention can delete")
    public static let scrubIntervalMilliseconds = BrokerSetting<Int64>(
        "dmq.scrub.interval.ms", default: 604_800_000, .atLeast(0), .milliseconds, .clusterWide,
        meaning: "milliseconds between the passes in which a node verifies all its data; 0: only when"
            + " `dmq cluster scrub` asks for one")
    public static let recoveryPointCheckpointMilliseconds = BrokerSetting<Int>(
        "log.flush.offset.checkpoint.interval.ms", default: 60_000, .atLeast(1), .milliseconds,
        meaning: "milliseconds between checkpoints of the recovery points; after a crash, logs are"
            + " only checked from these offsets on")
    public static let startOffsetCheckpointMilliseconds = BrokerSetting<Int>(
        "log.flush.start.offset.checkpoint.interval.ms", default: 60_000, .atLeast(1), .milliseconds,
        meaning: "milliseconds between checkpoints of the log start offsets")
    public static let recoveryThreads = BrokerSetting<Int>(
        "num.recovery.threads.per.data.dir", default: 2, .atLeast(1),
        meaning: "the number of logs per log directory that are recovered in parallel at startup")
    public static let directoryFailureMilliseconds = BrokerSetting<Int64>(
        "log.dir.failure.timeout.ms", default: 30_000, .atLeast(1), .milliseconds,
        meaning: "a broker stops if it cannot report a failed log directory to the controller"
            + " within this many milliseconds")
    public static let cordonedDirectories = BrokerSetting<[String]>(
        "cordoned.log.dirs", default: [], .any, .none, .clusterWide,
        meaning:
            "the directories of `log.dirs` that get no new replicas, separated by commas; `*`: all of them")
    public static let diskReserveBytes = BrokerSetting<Int64>(
        "dmq.disk.reserve.bytes", default: 128 << 20, .atLeast(0), .bytes,
        meaning: "appends to a log directory are rejected while its volume has fewer free bytes"
            + " than this; the metadata log may use the reserve")
    public static let setAsideMilliseconds = BrokerSetting<Int64>(
        "dmq.set.aside.ms", default: 1_209_600_000, .atLeast(0), .milliseconds,
        meaning: "milliseconds for which records are kept that a recovery, a truncation or a repair has taken"
            + " out of a log; if not set, at least the broker's default of `retention.ms`")
    public static let clockWaitMilliseconds = BrokerSetting<Int64>(
        "dmq.clock.wait.ms", default: 3_600_000, .atLeast(0), .milliseconds, .clusterWide,
        meaning: "milliseconds for which deletion by age ignores a jump of the clock or a stop of over 2 h,"
            + " and after a start waits for brokers whose clocks no node knows")
    public static let setAsidePercent = BrokerSetting<Int>(
        "dmq.set.aside.percent", default: 50, .integers(0...100),
        meaning: "the largest share of a volume for set-aside records; they also give way to appends")
    public static let diskTimeoutMilliseconds = BrokerSetting<Int>(
        "dmq.disk.timeout.ms", default: 5000, .integers(100...3_600_000), .milliseconds,
        meaning: "other brokers take over from a log directory whose disk stalls for this many"
            + " milliseconds, at once or in sum")
    public static let diskFaultFile = BrokerSetting<String?>(
        "dmq.disk.fault.file", default: nil,
        meaning: "for testing disk faults: a file that says slow MS, stall MS PERIOD, hang, freeze,"
            + " full or volume MICROSECONDS REQUESTS MEGABYTES; read up to ten times a second")
    public static let syncDelayMilliseconds = BrokerSetting<Int>(
        "dmq.sync.delay.ms", default: 5, .integers(0...100), .milliseconds,
        meaning: "milliseconds for which a sync may be delayed to cover more of a fast stream of"
            + " large batches, which saves CPU time; 0: no delay")
    public static let tailMemoryBytes = BrokerSetting<Int>(
        "dmq.tail.memory.bytes", default: 64 << 20, .atLeast(0), .bytes,
        meaning: "the most memory of a node for small appends that a journal has made durable, and that"
            + " wait to be written to their segments together; 0: each is written at once;"
            + " if not set, at most 1/32 of `dmq.memory.bytes`")
    public static let dropsFromPageCache = BrokerSetting<Bool>(
        "dmq.page.cache.drop.enable", default: true, .any, .none, .clusterWide,
        meaning: "whether a node that would replace its page cache within ten minutes drops synced records"
            + " from it that no known reader needs")
    public static let maximumOpenSegments = BrokerSetting<Int>(
        "dmq.open.segments.max", default: 0, .atLeast(0),
        meaning: "the most segments whose files a node keeps open or mapped; 0: three quarters of the"
            + " limit of open files, but at most three eighths of `vm.max_map_count`, and less if"
            + " connections need the files")
    public static let segmentRecycleBytes = BrokerSetting<Int64>(
        "dmq.segment.recycle.bytes", default: 0, .atLeast(0), .bytes,
        meaning: "bytes of deleted segment files that each log directory keeps, zeroes and reuses"
            + " for new segments, which makes appends faster; 0: no reuse")

    static let logs = SettingFamily(
        title: "Logs on disk", introduction: "For all log directories of a node.",
        settings: [
            retentionCheckMilliseconds.descriptor, scrubIntervalMilliseconds.descriptor,
            recoveryPointCheckpointMilliseconds.descriptor,
            startOffsetCheckpointMilliseconds.descriptor, recoveryThreads.descriptor,
            directoryFailureMilliseconds.descriptor, cordonedDirectories.descriptor,
            diskReserveBytes.descriptor, diskTimeoutMilliseconds.descriptor, diskFaultFile.descriptor,
            syncDelayMilliseconds.descriptor, tailMemoryBytes.descriptor, segmentRecycleBytes.descriptor,
            setAsideMilliseconds.descriptor, setAsidePercent.descriptor, maximumOpenSegments.descriptor,
            dropsFromPageCache.descriptor,
            clockWaitMilliseconds.descriptor,
        ])

    public static let cleanerEnabled = BrokerSetting<Bool>(
        "log.cleaner.enable", default: true,
        meaning: "whether compaction runs; if false, compacted topics keep growing")
    public static let cleanerThreads = BrokerSetting<Int>(
        "log.cleaner.threads", default: 1, .integers(1...64), .none, .clusterWide,
        meaning: "the number of threads for compaction, each of which compacts one log at a time")
    public static let cleanerDedupeBytes = BrokerSetting<Int64>(
        "log.cleaner.dedupe.buffer.size", default: 128 << 20, .atLeast(1 << 20), .bytes, .clusterWide,
        meaning: "the maximum bytes for the key map of one compaction round, at 24 bytes per key;"
            + " keys that do not fit are left to the next round;"
            + " if not set, at most 1/16 of `dmq.memory.bytes`")
    public static let cleanerLoadFactor = BrokerSetting<Double>(
        "log.cleaner.io.buffer.load.factor", default: 0.9, .numbers(0.1...1), .share, .clusterWide,
        meaning: "the fraction of the key map's slots that a compaction round may fill")
    public static let cleanerBufferBytes = BrokerSetting<Int>(
        "log.cleaner.io.buffer.size", default: 512 << 10, .atLeast(4096), .bytes, .clusterWide,
        meaning: "the bytes that compaction reads or writes at a time")
    public static let cleanerBytesPerSecond = BrokerSetting<Double>(
        "log.cleaner.io.max.bytes.per.second", default: .greatestFiniteMagnitude,
        .numbers(1...Double.greatestFiniteMagnitude), .bytesPerSecond, .clusterWide,
        meaning: "the maximum bytes per second that all compaction threads together read and write")
    public static let cleanerBackoffMilliseconds = BrokerSetting<Int64>(
        "log.cleaner.backoff.ms", default: 15_000, .atLeast(0), .milliseconds, .clusterWide,
        meaning: "milliseconds that compaction pauses after it finds no log to compact")

    static let compaction = SettingFamily(
        title: "Compaction", introduction: "Shared by all compacted logs of a node.",
        settings: [
            cleanerEnabled.descriptor, cleanerThreads.descriptor, cleanerDedupeBytes.descriptor,
            cleanerLoadFactor.descriptor, cleanerBufferBytes.descriptor, cleanerBytesPerSecond.descriptor,
            cleanerBackoffMilliseconds.descriptor,
        ])
}
