// Records of `__share_group_state`, as Kafka writes them. Key and value begin with their version, big endian.
//
//   key version   content
//   0             a snapshot: the whole state of a share partition; without a value, its deletion
//   1             an update: what has changed since
//
// All updates of a share partition have the same key, so the topic must not be compacted.

public import KafkaProtocol
public import Queues
internal import RecordFormat

/// Names the state that one share group has in one partition.
public struct SharePartitionKey: Hashable, Sendable {
    private let name: ExactName
    public let partition: PartitionID

    public init(group: String, _ partition: PartitionID) {
        name = ExactName(group)
        self.partition = partition
    }

    public var group: String { name.text }
    /// The key for FindCoordinator, whose hash selects the partition of `__share_group_state`.
    public var coordinatorKey: String { "\(group):\(partition.topic):\(partition.index)" }
}

/// A record of `__share_group_state`.
public enum ShareStateRecord: CoordinatorRecord, Equatable {
    case snapshot(SharePartitionKey, ShareSnapshotValue?)
    case update(SharePartitionKey, ShareUpdateValue)

    public func encoded() throws(ProtocolError) -> CoordinatorRecordBytes {
        switch self {
        case .snapshot(let key, let value):
            let id = key.partition
            return try .init(
                ShareSnapshotKey(groupID: key.group, topicID: id.topic, partition: id.index), 0, value)
        case .update(let key, let value):
            let id = key.partition
            return try .init(
                ShareUpdateKey(groupID: key.group, topicID: id.topic, partition: id.index), 1, value)
        }
    }

    /// Nil for an unknown type of record.
    init?(key: RawSpan, value: RawSpan?) throws(ProtocolError) {
        switch try MessageReader.leadingVersion(of: key) {
        case 0:
            let key = try ShareSnapshotKey(decodingVersioned: key)
            let partition = PartitionID(key.topicID, key.partition)
            self = .snapshot(SharePartitionKey(group: key.groupID, partition), try decodedValue(value))
        case 1:
            let key = try ShareUpdateKey(decodingVersioned: key)
            guard let update: ShareUpdateValue = try decodedValue(value) else { return nil }
            self = .update(
                SharePartitionKey(group: key.groupID, PartitionID(key.topicID, key.partition)), update)
        default: return nil
        }
    }
}
