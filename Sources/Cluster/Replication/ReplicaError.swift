public import LogStorage
public import RecordFormat

/// Why a replica did not do what it was asked. The broker maps each case to one Kafka error code, named with
/// it.
public enum ReplicaError: Error, Sendable {
    /// UNKNOWN_TOPIC_OR_PARTITION: this broker holds no such partition (any more).
    case unknownPartition(TopicPartition)
    /// KAFKA_STORAGE_ERROR: the partition is here, but its log could not be opened or its disk failed.
    case offline(TopicPartition, reason: String)
    /// FENCED_LEADER_EPOCH: the request was made before the last election (KIP-320).
    case fencedLeaderEpoch(TopicPartition, asked: LeaderEpoch, current: LeaderEpoch)
    /// UNKNOWN_LEADER_EPOCH: the request was made after an election that this broker has not heard of yet.
    case unknownLeaderEpoch(TopicPartition, asked: LeaderEpoch, current: LeaderEpoch)
    /// NOT_ENOUGH_REPLICAS: fewer replicas are in sync than `min.insync.replicas` asks for.
    case notEnoughReplicas(TopicPartition, inSync: Int, needed: Int)
    /// NOT_ENOUGH_REPLICAS_AFTER_APPEND: the records are on all in-sync replicas, but those have become fewer
    /// than `min.insync.replicas` since the append.
    case notEnoughReplicasAfterAppend(TopicPartition, inSync: Int, needed: Int)
    /// UNKNOWN_LEADER_EPOCH: a broker fetches as a follower of a partition that it has no replica of, as far
    /// as the leader knows yet.
    case unknownReplica(TopicPartition, nodeID: Int32)
    /// NOT_LEADER_OR_FOLLOWER: a fetch of a follower's broker from before its last start.
    case staleBrokerEpoch(TopicPartition, nodeID: Int32, asked: Int64, current: Int64)
    /// NOT_LEADER_OR_FOLLOWER: another broker leads the partition, or none does; perhaps only since the
    /// request waits.
    case notLeader(TopicPartition)
    /// POLICY_VIOLATION: only a mirror changes the partition.
    case mirrored(TopicPartition)
    /// What the log said.
    case log(TopicPartition, LogError)
}

extension ReplicaError {
    /// Whether the same may succeed later without a change of this partition.
    var mayPass: Bool {
        switch self {
        case .log(_, .noSpace), .log(_, .tooManyOpenFiles), .log(_, .awaitsRepair), .log(_, .diskHangs),
            .log(_, .awaitsFileWork):
            true
        default: false
        }
    }
}

extension ReplicaError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .unknownPartition(let partition): "partition \(partition) is not on this broker"
        case .offline(let partition, let reason): "partition \(partition) is offline: \(reason)"
        case .fencedLeaderEpoch(let partition, let asked, let current):
            "partition \(partition) is in leader epoch \(current), the request is of the older epoch \(asked)"
        case .unknownLeaderEpoch(let partition, let asked, let current):
            "partition \(partition) is in leader epoch \(current), the request is of the later epoch \(asked)"
        case .notEnoughReplicas(let partition, let inSync, let needed):
            """
            partition \(partition) has \(inSync) in-sync replicas, min.insync.replicas asks for \(needed); \
            lower it for the topic, or add replicas
            """
        case .notEnoughReplicasAfterAppend(let partition, let inSync, let needed):
            """
            partition \(partition) has \(inSync) in-sync replicas since the append, min.insync.replicas asks \
            for \(needed); sending the records again is safe for an idempotent producer
            """
        case .unknownReplica(let partition, let nodeID):
            "broker \(nodeID) is not known to have a replica of partition \(partition)"
        case .staleBrokerEpoch(let partition, let nodeID, let asked, let current):
            """
            partition \(partition): a fetch of broker \(nodeID) is of broker epoch \(asked), registered \
            is \(current)
            """
        case .mirrored(let partition):
            "topic \(partition.topic) is mirrored and read-only; write to its source, or promote the mirror"
        case .notLeader(let partition): "this broker does not lead partition \(partition)"
        case .log(let partition, let error): "partition \(partition): \(error)"
        }
    }
}
