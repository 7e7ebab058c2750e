// Records of `__consumer_offsets`, as Kafka writes them. Key and value begin with their version, big endian.
//
//   key version   value versions   content
//   0, 1          0 ... 4          an offset that a group has committed
//   2             0 ... 4          a classic group with its members
//   3 ... 8, 16   0                a consumer group: see ConsumerGroupRecord
//   10 ... 15     0                a share group: see ShareGroupRecord
//   17 ... 23     0                a streams group: see StreamsGroupRecord
//   others                         groups of other protocols
//
// A key without a value is a tombstone. dmq writes key versions 1 and 2 with value version 3, with two
// exceptions: version 4 for an offset with a topic ID, as Kafka does from 4.1 on, and version 1 for an offset
// with an expiry time, which only old clients request.

public import KafkaProtocol
public import RecordFormat

/// The group, topic and partition that a committed offset belongs to.
public struct OffsetKey: Hashable, Sendable {
    public let group: String
    public let topic: String
    public let partition: Int32

    public init(group: String, topic: String, partition: Int32) {
        self.group = group
        self.topic = topic
        self.partition = partition
    }
}

/// An offset that a group has committed, with its metadata and timestamps.
public struct CommittedOffset: Hashable, Sendable {
    public var offset: Offset
    /// The leader epoch of the last consumed record; `.none` if the client did not send it.
    public var leaderEpoch: LeaderEpoch
    public var metadata: String
    /// When the offset was committed, in milliseconds since the Unix epoch.
    public var commitTimestamp: Int64
    /// When the offset expires, in milliseconds since the Unix epoch; nil unless the client set a retention.
    public var expireTimestamp: Int64?
    /// The topic's ID at the time of the commit, so that a recreated topic with the same name starts without
    /// offsets; `.none` if unknown.
    public var topicID = TopicID.none
    /// Whether a mirror has committed it, and not a consumer.
    public var isMirrored = false

    public init(
        offset: Offset, leaderEpoch: LeaderEpoch = .none, metadata: String = "", commitTimestamp: Int64,
        expireTimestamp: Int64? = nil, topicID: TopicID = .none
    ) {
        self.topicID = topicID
        self.offset = offset
        self.leaderEpoch = leaderEpoch
        self.metadata = metadata
        self.commitTimestamp = commitTimestamp
        self.expireTimestamp = expireTimestamp
    }

    init(_ value: OffsetCommitValue) {
        self.init(
            offset: value.offset, leaderEpoch: value.leaderEpoch, metadata: value.metadata,
            commitTimestamp: value.commitTimestamp,
            expireTimestamp: value.expireTimestamp >= 0 ? value.expireTimestamp : nil,
            topicID: value.topicID)
        isMirrored = MirroredCommitField.isPresent(in: value.unknownTaggedFields)
    }
}

/// The content of a transaction marker, which commits or aborts a producer's transaction.
public struct TransactionEnd: Hashable, Sendable {
    public let producer: CoordinatorProducer
    public let isCommit: Bool
    /// The epoch of the transaction coordinator that sent the marker.
    public let coordinatorEpoch: Int32
    /// The transaction version (KIP-890). With version 2, the marker that ends an open transaction must have
    /// a higher producer epoch than the transaction's records.
    public let transactionVersion: Int16

    public init(
        producer: CoordinatorProducer, isCommit: Bool, coordinatorEpoch: Int32, transactionVersion: Int16
    ) {
        self.producer = producer
        self.isCommit = isCommit
        self.coordinatorEpoch = coordinatorEpoch
        self.transactionVersion = transactionVersion
    }

    /// The marker, encoded as a control record.
    public var record: CoordinatorRecordBytes {
        let record = ControlRecord.endTransaction(isCommit: isCommit, coordinatorEpoch: coordinatorEpoch)
        return CoordinatorRecordBytes(key: record.encodedKey(), value: record.encodedValue())
    }
}

/// A record of `__consumer_offsets`.
public enum GroupRecord: CoordinatorRecord, Equatable {
    /// A committed offset. A nil value is a tombstone that deletes the offset.
    case offset(OffsetKey, CommittedOffset?)
    /// An offset committed in a transaction. It takes effect when the producer's transaction commits.
    case pendingOffset(OffsetKey, CommittedOffset, by: CoordinatorProducer)
    /// The transaction marker that commits or aborts a producer's pending offsets.
    case endOfTransaction(TransactionEnd)
    /// The state of a classic group. A nil value is a tombstone that deletes the group.
    case classicGroup(String, GroupMetadataValue?)
    case consumer(ConsumerGroupRecord)
    case share(String, ShareGroupRecord)
    case streams(String, StreamsGroupRecord)

    private static let offsetKeyVersion: Int16 = 1
    private static let groupKeyVersion: Int16 = 2
    private static let valueVersion: Int16 = 3
    private static let expiringValueVersion: Int16 = 1
    private static let identifiedValueVersion: Int16 = 4

    private static func valueVersion(of committed: CommittedOffset) -> Int16 {
        if committed.expireTimestamp != nil { return expiringValueVersion }
        return committed.topicID == .none ? valueVersion : identifiedValueVersion
    }

    public var batchKind: CoordinatorBatchKind {
        switch self {
        case .pendingOffset(_, _, let producer): .transactional(producer)
        case .endOfTransaction(let end):
            .marker(end.producer, transactionVersion: end.transactionVersion)
        default: .plain
        }
    }

    public func encoded() throws(ProtocolError) -> CoordinatorRecordBytes {
        switch self {
        case .pendingOffset(let key, let committed, _): return try Self.offset(key, committed).encoded()
        case .endOfTransaction(let end): return end.record
        case .offset(let key, let committed):
            let keyBytes = try OffsetCommitKey(group: key.group, topic: key.topic, partition: key.partition)
                .encodedVersioned(Self.offsetKeyVersion)
            guard let committed else { return CoordinatorRecordBytes(key: keyBytes, value: nil) }
            var value = OffsetCommitValue(
                offset: committed.offset, leaderEpoch: committed.leaderEpoch, metadata: committed.metadata,
                commitTimestamp: committed.commitTimestamp, expireTimestamp: committed.expireTimestamp ?? -1,
                topicID: committed.topicID)
            if committed.isMirrored { value.unknownTaggedFields = [MirroredCommitField.make()] }
            return CoordinatorRecordBytes(
                key: keyBytes, value: try value.encodedVersioned(Self.valueVersion(of: committed)))
        case .classicGroup(let group, let value):
            return CoordinatorRecordBytes(
                key: try GroupMetadataKey(group: group).encodedVersioned(Self.groupKeyVersion),
                value: try value?.encodedVersioned(Self.valueVersion))
        case .consumer(let record): return try record.encoded()
        case .share(let group, let record): return try record.encoded(group: group)
        case .streams(let group, let record): return try record.encoded(group: group)
        }
    }

    /// Decodes a record of `__consumer_offsets`. Returns nil for an unsupported record type, which stays in
    /// the log and is ignored.
    ///
    /// - Throws: if the key or value of a known record type is malformed.
    public init?(key: RawSpan, value: RawSpan?) throws(ProtocolError) {
        let version = try MessageReader.leadingVersion(of: key)
        switch version {
        case 0, Self.offsetKeyVersion:
            let decoded = try OffsetCommitKey(decodingVersioned: key)
            var committed: CommittedOffset?
            if let value { committed = CommittedOffset(try OffsetCommitValue(decodingVersioned: value)) }
            self = .offset(
                OffsetKey(group: decoded.group, topic: decoded.topic, partition: decoded.partition),
                committed)
        case Self.groupKeyVersion:
            let decoded = try GroupMetadataKey(decodingVersioned: key)
            var metadata: GroupMetadataValue?
            if let value {
                metadata = try GroupMetadataValue(decodingVersioned: value)
                // Value version 0 has no rebalance time-out, so the session time-out is used instead.
                if try MessageReader.leadingVersion(of: value) == 0 { metadata?.takeSessionTimeouts() }
            }
            self = .classicGroup(decoded.group, metadata)
        case 10...15:
            // The previews in Kafka 3.9 and 4.0 wrote other layouts, which must not keep offsets from
            // loading.
            guard let record = try? ShareGroupRecord.decode(version: version, key: key, value: value) else {
                return nil
            }
            self = record
        case 17...23:
            // Earlier releases have skipped these, so a layout of Kafka's previews must not stop loading now.
            guard let record = try? StreamsGroupRecord.decode(version: version, key: key, value: value) else {
                return nil
            }
            self = record
        default:
            guard let record = try ConsumerGroupRecord(version: version, key: key, value: value) else {
                return nil
            }
            self = .consumer(record)
        }
    }
}

extension GroupMetadataValue {
    fileprivate mutating func takeSessionTimeouts() {
        for place in members.indices { members[place].rebalanceTimeout = members[place].sessionTimeout }
    }
}
