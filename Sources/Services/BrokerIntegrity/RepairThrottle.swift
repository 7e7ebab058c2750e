internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import RecordFormat
internal import Replication
internal import Settings
internal import Transport

/// Applies a replication throttle to the batches of a repair. Unlike a fetch, a repair obeys it also while
/// the replica is in sync, because no producer waits for these batches.
struct RepairThrottle {
    /// The replica that sends counts as a leader, and the damaged one as a follower, whatever their roles.
    enum Side { case sending, receiving }

    private let core: LaneCore
    /// Nil if the topic does not list this replica as throttled.
    private var throttle: ReplicationThrottle?

    /// A throttled read takes at most this fraction of a second's bytes, so that the pauses stay short.
    private static let readsPerSecond: Int64 = 4

    init(_ side: Side, _ partition: TopicPartition, _ core: LaneCore) {
        self.core = core
        guard let topic = core.metadata.topics[partition.topic] else { return }
        let settings = ReplicaSettings(core.topicSettings(topic), of: topic.name)
        let listed = side == .sending ? settings.throttledLeaders : settings.throttledFollowers
        guard listed.has(partition.partition, core.nodeID) else { return }
        throttle = side == .sending ? core.replicas.throttles.leader : core.replicas.throttles.follower
    }

    /// The most bytes of one read beyond its first batch.
    var byteLimit: Int {
        min(Int(max((throttle?.rate ?? .max) / Self.readsPerSecond, 1)), ReadReplicaHandler.byteLimit)
    }

    func record(_ byteCount: Int) { throttle?.record(byteCount, now: core.monotonicTime) }

    /// Calls `step` when the rate allows another read, at the latest after `limit` milliseconds.
    func wait(atMost limit: Int64, then step: @escaping () -> Void) {
        guard limit > 0, let pause = throttle?.pause(now: core.monotonicTime) else { return step() }
        let milliseconds = min(pause.wholeMilliseconds, limit)
        core.lane.schedule(afterMilliseconds: milliseconds) { wait(atMost: limit - milliseconds, then: step) }
    }
}
