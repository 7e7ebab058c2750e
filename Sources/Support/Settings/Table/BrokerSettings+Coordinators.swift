/// Settings for consumer groups, committed offsets, transactions and quotas.
extension BrokerSettings {
    public static let offsetsPartitions = BrokerSetting<Int>(
        "offsets.topic.num.partitions", default: 50, .atLeast(1),
        meaning:
            "the number of partitions with which `__consumer_offsets` is created; has no effect afterwards")
    public static let offsetsReplicationFactor = BrokerSetting<Int16>(
        "offsets.topic.replication.factor", default: -1, .integers(1...Int64(Int16.max), or: -1),
        meaning: "the replication factor of `__consumer_offsets`;"
            + " -1: one replica per broker, up to three, growing as brokers join")
    public static let offsetsSegmentBytes = BrokerSetting<Int>(
        "offsets.topic.segment.bytes", default: 100 << 20, .atLeast(1 << 20), .bytes,
        meaning: "the segment size in bytes with which `__consumer_offsets` is created")
    public static let offsetsCompressionCodec = BrokerSetting<Int>(
        "offsets.topic.compression.codec", default: 0, .integers(0...4),
        meaning: "the codec for records in `__consumer_offsets`: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd")
    public static let offsetsCommitMilliseconds = BrokerSetting<Int>(
        "offsets.commit.timeout.ms", default: 5000, .atLeast(1), .milliseconds,
        meaning: "milliseconds that the group coordinator waits for an offset commit to be"
            + " replicated before the commit fails")
    public static let offsetMetadataBytes = BrokerSetting<Int>(
        "offset.metadata.max.bytes", default: 4096, .atLeast(0), .bytes,
        meaning: "the maximum size in bytes of the metadata string that a client commits with an offset")
    public static let coordinatorMaximumEntries = BrokerSetting<Int>(
        "dmq.coordinator.max.entries", default: Int(Int32.max), .atLeast(1),
        meaning: "the maximum number of groups, transactional IDs or share partitions in one partition of"
            + " a coordinator's topic; further ones are refused")
    public static let offsetsRetentionMinutes = BrokerSetting<Int>(
        "offsets.retention.minutes", default: 20_160, .atLeast(1), .minutes,
        meaning: "minutes after which committed offsets expire, if their group is empty or no"
            + " longer subscribes to the topic; if not set, at least the broker's default of `retention.ms`")
    public static let offsetsRetentionCheckMilliseconds = BrokerSetting<Int64>(
        "offsets.retention.check.interval.ms", default: 600_000, .atLeast(1), .milliseconds,
        meaning: "milliseconds between checks for expired committed offsets")
    public static let groupProtocols = BrokerSetting<[GroupProtocolChoice]>(
        "group.coordinator.rebalance.protocols", default: [.classic, .consumer, .streams],
        meaning: "the rebalance protocols that groups may use; leaving out `consumer` or `streams` turns off"
            + " that protocol, while `classic` is always served, and `share` has no effect")
    public static let groupMinimumSessionMilliseconds = BrokerSetting<Int>(
        "group.min.session.timeout.ms", default: 6000, .atLeast(0), .milliseconds,
        meaning:
            "the shortest session time-out, in milliseconds, that a member of a classic group may request")
    public static let groupMaximumSessionMilliseconds = BrokerSetting<Int>(
        "group.max.session.timeout.ms", default: 1_800_000, .atLeast(1), .milliseconds,
        meaning:
            "the longest session time-out, in milliseconds, that a member of a classic group may request")
    public static let groupInitialRebalanceMilliseconds = BrokerSetting<Int>(
        "group.initial.rebalance.delay.ms", default: 3000, .atLeast(0), .milliseconds,
        meaning: "milliseconds for which the first rebalance of an empty classic group waits for"
            + " more members to join")
    public static let groupMaximumSize = BrokerSetting<Int>(
        "group.max.size", default: Int(Int32.max), .atLeast(1),
        meaning: "the maximum number of members of a classic group")
    public static let consumerGroupSessionMilliseconds = BrokerSetting<Int>(
        "group.consumer.session.timeout.ms", default: 45_000, .atLeast(1), .milliseconds,
        meaning: "a member of a group with the consumer protocol is removed if it sends no"
            + " heartbeat for this many milliseconds")
    public static let consumerGroupMinimumSessionMilliseconds = BrokerSetting<Int>(
        "group.consumer.min.session.timeout.ms", default: 45_000, .atLeast(1), .milliseconds,
        meaning: "the lowest `consumer.session.timeout.ms` that can be set for a group, in milliseconds")
    public static let consumerGroupMaximumSessionMilliseconds = BrokerSetting<Int>(
        "group.consumer.max.session.timeout.ms", default: 60_000, .atLeast(1), .milliseconds,
        meaning: "the highest `consumer.session.timeout.ms` that can be set for a group, in milliseconds")
    public static let consumerGroupHeartbeatMilliseconds = BrokerSetting<Int>(
        "group.consumer.heartbeat.interval.ms", default: 5000, .atLeast(1), .milliseconds,
        meaning: "milliseconds between the heartbeats of each member of a group with the consumer protocol")
    public static let consumerGroupMinimumHeartbeatMilliseconds = BrokerSetting<Int>(
        "group.consumer.min.heartbeat.interval.ms", default: 5000, .atLeast(1), .milliseconds,
        meaning: "the lowest `consumer.heartbeat.interval.ms` that can be set for a group, in milliseconds")
    public static let consumerGroupMaximumHeartbeatMilliseconds = BrokerSetting<Int>(
        "group.consumer.max.heartbeat.interval.ms", default: 15_000, .atLeast(1), .milliseconds,
        meaning: "the highest `consumer.heartbeat.interval.ms` that can be set for a group, in milliseconds")
    public static let consumerGroupMaximumSize = BrokerSetting<Int>(
        "group.consumer.max.size", default: Int(Int32.max), .atLeast(1),
        meaning: "the maximum number of members of a group with the consumer protocol")
    public static let consumerGroupAssignors = BrokerSetting<[String]>(
        "group.consumer.assignors", default: ["uniform", "range"], .notEmpty,
        meaning: "the server-side assignors that groups with the consumer protocol may use; the"
            + " first applies if no member names one")
    public static let consumerGroupMigration = BrokerSetting<GroupMigrationChoice>(
        "group.consumer.migration.policy", default: .bidirectional,
        meaning: "the direction in which a group with members may change its protocol: `upgrade`"
            + " from classic to consumer, `downgrade` back, both or neither")

    static let groups = SettingFamily(
        title: "Consumer groups",
        introduction: "For the group coordinator and its topic, `__consumer_offsets`. A group with the "
            + "consumer protocol can have its own `consumer.session.timeout.ms` and "
            + "`consumer.heartbeat.interval.ms`. A group's `consumer.assignment.interval.ms` and "
            + "`share.assignment.interval.ms` are stored, and have no effect.",
        settings: [
            offsetsPartitions.descriptor, offsetsReplicationFactor.descriptor,
            offsetsSegmentBytes.descriptor, offsetsCompressionCodec.descriptor,
            offsetsCommitMilliseconds.descriptor, offsetMetadataBytes.descriptor,
            coordinatorMaximumEntries.descriptor,
            offsetsRetentionMinutes.descriptor, offsetsRetentionCheckMilliseconds.descriptor,
            groupProtocols.descriptor, groupMinimumSessionMilliseconds.descriptor,
            groupMaximumSessionMilliseconds.descriptor, groupInitialRebalanceMilliseconds.descriptor,
            groupMaximumSize.descriptor, consumerGroupSessionMilliseconds.descriptor,
            consumerGroupMinimumSessionMilliseconds.descriptor,
            consumerGroupMaximumSessionMilliseconds.descriptor,
            consumerGroupHeartbeatMilliseconds.descriptor,
            consumerGroupMinimumHeartbeatMilliseconds.descriptor,
            consumerGroupMaximumHeartbeatMilliseconds.descriptor, consumerGroupMaximumSize.descriptor,
            consumerGroupAssignors.descriptor, consumerGroupMigration.descriptor,
        ])

    public static let transactionMaximumMilliseconds = BrokerSetting<Int>(
        "transaction.max.timeout.ms", default: 900_000, .atLeast(1), .milliseconds,
        meaning: "the longest transaction time-out, in milliseconds, that a producer may request")
    public static let transactionalIDExpirationMilliseconds = BrokerSetting<Int>(
        "transactional.id.expiration.ms", default: 604_800_000, .atLeast(1), .milliseconds,
        meaning: "the transaction coordinator removes a transactional ID that has not been used"
            + " for this many milliseconds")
    public static let transactionPartitions = BrokerSetting<Int>(
        "transaction.state.log.num.partitions", default: 50, .atLeast(1),
        meaning:
            "the number of partitions with which `__transaction_state` is created; has no effect afterwards")
    public static let transactionReplicationFactor = BrokerSetting<Int16>(
        "transaction.state.log.replication.factor", default: -1, .integers(1...Int64(Int16.max), or: -1),
        meaning: "the replication factor of `__transaction_state`;"
            + " -1: one replica per broker, up to three, growing as brokers join")
    public static let transactionMinimumInSync = BrokerSetting<Int>(
        "transaction.state.log.min.isr", default: -1, .atLeast(1, or: -1),
        meaning: "the `min.insync.replicas` with which `__transaction_state` is created; -1: the"
            + " same as for other topics")
    public static let transactionSegmentBytes = BrokerSetting<Int>(
        "transaction.state.log.segment.bytes", default: 100 << 20, .atLeast(1 << 20), .bytes,
        meaning: "the segment size in bytes with which `__transaction_state` is created")
    public static let transactionTimeoutCheckMilliseconds = BrokerSetting<Int>(
        "transaction.abort.timed.out.transaction.cleanup.interval.ms", default: 10_000, .atLeast(1),
        .milliseconds,
        meaning: "milliseconds between checks for transactions that have timed out, which are then aborted")
    public static let transactionExpiryCheckMilliseconds = BrokerSetting<Int>(
        "transaction.remove.expired.transaction.cleanup.interval.ms", default: 3_600_000, .atLeast(1),
        .milliseconds,
        meaning: "milliseconds between checks for expired transactional IDs, which are then removed")
    public static let transactionVerification = BrokerSetting<Bool>(
        "transaction.partition.verification.enable", default: true,
        meaning: "whether a leader asks the transaction coordinator if a partition is part of a"
            + " transaction before it appends that transaction's records")

    public static let transactionMarkerWaitMilliseconds = BrokerSetting<Int>(
        "add.partitions.to.txn.retry.backoff.max.ms", default: 100, .atLeast(0), .milliseconds,
        meaning: "milliseconds for which a producer's new transaction waits for its previous one"
            + " to complete; then the client gets a retriable error")

    static let transactions = SettingFamily(
        title: "Transactions",
        introduction: "For the transaction coordinator and its topic, `__transaction_state`.",
        settings: [
            transactionMaximumMilliseconds.descriptor, transactionalIDExpirationMilliseconds.descriptor,
            transactionPartitions.descriptor, transactionReplicationFactor.descriptor,
            transactionMinimumInSync.descriptor, transactionSegmentBytes.descriptor,
            transactionTimeoutCheckMilliseconds.descriptor, transactionExpiryCheckMilliseconds.descriptor,
            transactionVerification.descriptor, transactionMarkerWaitMilliseconds.descriptor,
        ])

    public static let quotaWindows = BrokerSetting<Int>(
        "quota.window.num", default: 11, .integers(1...1000),
        meaning: "the number of time windows over which a client's rate is measured for quotas")
    public static let quotaWindowSeconds = BrokerSetting<Int>(
        "quota.window.size.seconds", default: 1, .integers(1...3600), .seconds,
        meaning: "the length in seconds of each window of `quota.window.num`")
    public static let controllerQuotaWindows = BrokerSetting<Int>(
        "controller.quota.window.num", default: 11, .integers(1...1000),
        meaning: "the number of time windows over which the controller measures a client's rate of"
            + " creating and deleting partitions")
    public static let controllerQuotaWindowSeconds = BrokerSetting<Int>(
        "controller.quota.window.size.seconds", default: 1, .integers(1...3600), .seconds,
        meaning: "the length in seconds of each window of `controller.quota.window.num`")
    public static let leaderThrottledRate = BrokerSetting<Int64>(
        "leader.replication.throttled.rate", default: .max, .atLeast(0), .bytesPerSecond, .clusterWide,
        meaning: "the maximum bytes per second that a broker sends as leader for the replicas in"
            + " `leader.replication.throttled.replicas`")
    public static let followerThrottledRate = BrokerSetting<Int64>(
        "follower.replication.throttled.rate", default: .max, .atLeast(0), .bytesPerSecond, .clusterWide,
        meaning: "the maximum bytes per second that a broker fetches as follower for the replicas"
            + " in `follower.replication.throttled.replicas`")
    public static let directoryMoveRate = BrokerSetting<Int64>(
        "replica.alter.log.dirs.io.max.bytes.per.second", default: .max, .atLeast(0), .bytesPerSecond,
        .clusterWide,
        meaning: "the maximum bytes per second that a broker copies when it moves replicas between"
            + " its log directories")

    static let quotas = SettingFamily(
        title: "Quotas and throttles",
        introduction: "The windows in which client quotas are measured, and the limits for replication."
            + " Client quotas themselves are set per user and client ID.",
        settings: [
            quotaWindows.descriptor, quotaWindowSeconds.descriptor, controllerQuotaWindows.descriptor,
            controllerQuotaWindowSeconds.descriptor, leaderThrottledRate.descriptor,
            followerThrottledRate.descriptor, directoryMoveRate.descriptor,
        ])
}
