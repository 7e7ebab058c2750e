/// Settings for share groups (KIP-932) and their dead letters (KIP-1191).
extension BrokerSettings {
    public static let shareSessionMilliseconds = BrokerSetting<Int>(
        "group.share.session.timeout.ms", default: 45_000, .atLeast(1), .milliseconds,
        meaning: "a member of a share group is removed if it sends no heartbeat for this many milliseconds")
    public static let shareMinimumSessionMilliseconds = BrokerSetting<Int>(
        "group.share.min.session.timeout.ms", default: 45_000, .atLeast(1), .milliseconds,
        meaning: "the lowest `share.session.timeout.ms` that can be set for a group")
    public static let shareMaximumSessionMilliseconds = BrokerSetting<Int>(
        "group.share.max.session.timeout.ms", default: 60_000, .atLeast(1), .milliseconds,
        meaning: "the highest `share.session.timeout.ms` that can be set for a group")
    public static let shareHeartbeatMilliseconds = BrokerSetting<Int>(
        "group.share.heartbeat.interval.ms", default: 5000, .atLeast(1), .milliseconds,
        meaning: "milliseconds between the heartbeats of each member of a share group")
    public static let shareMinimumHeartbeatMilliseconds = BrokerSetting<Int>(
        "group.share.min.heartbeat.interval.ms", default: 5000, .atLeast(1), .milliseconds,
        meaning: "the lowest `share.heartbeat.interval.ms` that can be set for a group")
    public static let shareMaximumHeartbeatMilliseconds = BrokerSetting<Int>(
        "group.share.max.heartbeat.interval.ms", default: 15_000, .atLeast(1), .milliseconds,
        meaning: "the highest `share.heartbeat.interval.ms` that can be set for a group")
    public static let shareLockMilliseconds = BrokerSetting<Int>(
        "group.share.record.lock.duration.ms", default: 30_000, .integers(1000...3_600_000), .milliseconds,
        meaning: "milliseconds for which a member holds a record before it is delivered again")
    public static let shareMinimumLockMilliseconds = BrokerSetting<Int>(
        "group.share.min.record.lock.duration.ms", default: 15_000, .integers(1000...30_000), .milliseconds,
        meaning: "the lowest `share.record.lock.duration.ms` that can be set for a group")
    public static let shareMaximumLockMilliseconds = BrokerSetting<Int>(
        "group.share.max.record.lock.duration.ms", default: 3_600_000, .integers(30_000...3_600_000),
        .milliseconds,
        meaning: "the highest `share.record.lock.duration.ms` that can be set for a group")
    public static let shareDeliveryLimit = BrokerSetting<Int>(
        "group.share.delivery.count.limit", default: 5, .integers(2...10),
        meaning: "the maximum number of times that a record is delivered")
    public static let shareMinimumDeliveryLimit = BrokerSetting<Int>(
        "group.share.min.delivery.count.limit", default: 2, .integers(2...5),
        meaning: "the lowest `share.delivery.count.limit` that can be set for a group")
    public static let shareMaximumDeliveryLimit = BrokerSetting<Int>(
        "group.share.max.delivery.count.limit", default: 10, .integers(5...25),
        meaning: "the highest `share.delivery.count.limit` that can be set for a group")
    public static let shareRecordLocks = BrokerSetting<Int>(
        "group.share.partition.max.record.locks", default: 2000, .integers(100...10_000),
        meaning: "the maximum number of records of a partition that the members of a group hold at one"
            + " time")
    public static let shareMinimumRecordLocks = BrokerSetting<Int>(
        "group.share.min.partition.max.record.locks", default: 100, .integers(100...2000),
        meaning: "the lowest `share.partition.max.record.locks` that can be set for a group")
    public static let shareMaximumRecordLocks = BrokerSetting<Int>(
        "group.share.max.partition.max.record.locks", default: 4000, .integers(2000...10_000),
        meaning: "the highest `share.partition.max.record.locks` that can be set for a group")
    public static let shareGroupMaximumSize = BrokerSetting<Int>(
        "group.share.max.size", default: 200, .integers(1...1000),
        meaning: "the maximum number of members of a share group")
    public static let shareMaximumSessions = BrokerSetting<Int>(
        "group.share.max.share.sessions", default: 2000, .atLeast(1),
        meaning: "the maximum number of share sessions on a broker; each member has one")
    public static let shareMaximumPartitions = BrokerSetting<Int>(
        "dmq.share.max.partitions", default: 200_000, .atLeast(1),
        meaning: "the maximum number of share partitions (one for each group and partition) that a broker"
            + " serves at one time")
    public static let shareMaximumPostponed = BrokerSetting<Int>(
        "dmq.share.max.postponed.records", default: 16_000_000, .atLeast(1),
        meaning: "the maximum number of records on a broker that wait for their time or their key; beyond"
            + " it, share partitions with many of them stop reading ahead")
    public static let shareMaximumPostponedBytes = BrokerSetting<Int>(
        "dmq.share.max.postponed.bytes", default: 512 << 20, .atLeast(1), .bytes,
        meaning: "the memory in bytes that records on a broker may take while they wait for their time or"
            + " their key; beyond it, share partitions with many of them stop reading ahead;"
            + " if not set, at most an eighth of `dmq.memory.bytes`")
    public static let shareStatePartitions = BrokerSetting<Int>(
        "share.coordinator.state.topic.num.partitions", default: 50, .atLeast(1),
        meaning: "the number of partitions with which `__share_group_state` is created; has no effect"
            + " afterwards")
    public static let shareStateReplicationFactor = BrokerSetting<Int16>(
        "share.coordinator.state.topic.replication.factor", default: -1,
        .integers(1...Int64(Int16.max), or: -1),
        meaning: "the replication factor of `__share_group_state`; -1: one replica per broker, up to"
            + " three, growing as brokers join")
    public static let shareStateMinimumInSync = BrokerSetting<Int>(
        "share.coordinator.state.topic.min.isr", default: -1, .atLeast(1, or: -1),
        meaning: "the `min.insync.replicas` with which `__share_group_state` is created; -1: as for other"
            + " topics")
    public static let shareStateSegmentBytes = BrokerSetting<Int>(
        "share.coordinator.state.topic.segment.bytes", default: 100 << 20, .atLeast(1 << 20), .bytes,
        meaning: "the segment size in bytes with which `__share_group_state` is created")
    public static let shareUpdatesPerSnapshot = BrokerSetting<Int>(
        "share.coordinator.snapshot.update.records.per.snapshot", default: 500, .atLeast(0),
        meaning: "the number of updates for each share partition after which the share coordinator writes"
            + " snapshots and deletes older records")
    public static let shareWriteMilliseconds = BrokerSetting<Int>(
        "share.coordinator.write.timeout.ms", default: 5000, .atLeast(1), .milliseconds,
        meaning: "milliseconds that an acknowledgement waits to be replicated before it fails")
    public static let deadLetterAutoCreate = BrokerSetting<Bool>(
        "errors.deadletterqueue.auto.create.topics.enable", default: false, .any, .none, .clusterWide,
        meaning: "whether a share group's dead-letter topic is created when it is first needed")
    public static let deadLetterPrefix = BrokerSetting<String>(
        "errors.deadletterqueue.topic.name.prefix", default: "dlq.", .any, .none, .clusterWide,
        meaning: "the prefix that the names of dead-letter topics must have; empty: any name")

    static let queues = SettingFamily(
        title: "Share groups",
        introduction: "Defaults and limits for queues. A group overrides the defaults with its own settings.",
        settings: [
            shareSessionMilliseconds.descriptor, shareMinimumSessionMilliseconds.descriptor,
            shareMaximumSessionMilliseconds.descriptor, shareHeartbeatMilliseconds.descriptor,
            shareMinimumHeartbeatMilliseconds.descriptor, shareMaximumHeartbeatMilliseconds.descriptor,
            shareLockMilliseconds.descriptor, shareMinimumLockMilliseconds.descriptor,
            shareMaximumLockMilliseconds.descriptor, shareDeliveryLimit.descriptor,
            shareMinimumDeliveryLimit.descriptor, shareMaximumDeliveryLimit.descriptor,
            shareRecordLocks.descriptor, shareMinimumRecordLocks.descriptor,
            shareMaximumRecordLocks.descriptor, shareGroupMaximumSize.descriptor,
            shareMaximumSessions.descriptor, shareMaximumPartitions.descriptor,
            shareMaximumPostponed.descriptor, shareMaximumPostponedBytes.descriptor,
            shareStatePartitions.descriptor,
            shareStateReplicationFactor.descriptor, shareStateMinimumInSync.descriptor,
            shareStateSegmentBytes.descriptor, shareUpdatesPerSnapshot.descriptor,
            shareWriteMilliseconds.descriptor, deadLetterAutoCreate.descriptor, deadLetterPrefix.descriptor,
        ])
}
