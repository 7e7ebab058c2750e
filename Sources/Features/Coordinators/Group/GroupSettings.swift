/// The settings of a group coordinator. Times are in milliseconds.
public struct GroupSettings: Hashable, Sendable {
    /// The shortest session time-out that a classic member may request (`group.min.session.timeout.ms`).
    public var minimumSession: Int64 = 6_000
    /// The longest session time-out that a classic member may request (`group.max.session.timeout.ms`).
    public var maximumSession: Int64 = 1_800_000
    /// How long an empty group's first rebalance waits for more members (`group.initial.rebalance.delay.ms`).
    public var initialRebalanceDelay: Int64 = 3_000
    /// The maximum number of members of a classic group (`group.max.size`).
    public var maximumSize = Int(Int32.max)
    /// The maximum size of the metadata of a committed offset (`offset.metadata.max.bytes`).
    public var offsetMetadataByteCount = 4_096
    /// How long unused offsets are kept (`offsets.retention.minutes`, converted to milliseconds).
    public var offsetsRetention: Int64 = 7 * 24 * 3_600_000
    /// The interval between checks for expired offsets (`offsets.retention.check.interval.ms`).
    public var offsetsRetentionCheck: Int64 = 600_000
    /// The default session time-out in consumer groups (`group.consumer.session.timeout.ms`).
    public var consumerSession: Int64 = 45_000
    /// The default heartbeat interval in consumer groups (`group.consumer.heartbeat.interval.ms`).
    public var consumerHeartbeat: Int64 = 5_000
    /// The maximum number of members of a consumer group (`group.consumer.max.size`).
    public var consumerMaximumSize = Int(Int32.max)
    /// The enabled assignors (`group.consumer.assignors`). The first is used if the members request none.
    public var consumerAssignors: [ConsumerAssignor] = [.uniform, .range]
    /// `group.consumer.migration.policy`: whether a classic group may become a consumer group, and a consumer
    /// group a classic one.
    public var mayUpgrade = true
    public var mayDowngrade = true

    /// The largest consumer group whose assignment is recomputed immediately after every change. A larger
    /// group pauses between computations, one millisecond for each member above this number. That way 1,000
    /// members that join at once do not cause 1,000 computations.
    public var promptConsumerCount = 100
    /// The default session time-out in share groups (`group.share.session.timeout.ms`).
    public var shareSession: Int64 = 45_000
    /// The default heartbeat interval in share groups (`group.share.heartbeat.interval.ms`).
    public var shareHeartbeat: Int64 = 5_000
    /// The maximum number of members of a share group (`group.share.max.size`).
    public var shareMaximumSize = 200

    /// The maximum number of offsets that open transactions may hold uncommitted, summed over all groups in
    /// one partition of `__consumer_offsets`. 100,000 such offsets take about 30 MB.
    public var maximumPendingOffsets = 100_000

    /// The maximum number of groups per partition (`dmq.coordinator.max.entries`).
    public var maximumGroupCount = Int(Int32.max)
    /// The maximum length of a group ID in bytes.
    public var maximumIDByteCount = 1_024
    /// The maximum number of member IDs per group that were handed out and have not joined yet (KIP-394).
    public var maximumPendingJoins = 20_000

    public init() {}
}
