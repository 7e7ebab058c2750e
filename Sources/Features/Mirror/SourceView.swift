public import KafkaProtocol
public import RecordFormat

/// Why a mirror cannot do something.
public struct MirrorFailure: Error, Equatable, Sendable, CustomStringConvertible {
    public let code: ErrorCode
    public let description: String

    /// Messages may quote a request or the source, and must fit into a string of the protocol.
    private static let maximumByteCount = 2_000

    public init(_ message: String, code: ErrorCode = .invalidRequest) {
        self.code = code
        description = String(decoding: message.utf8.prefix(Self.maximumByteCount), as: UTF8.self)
    }
}

/// What a Metadata response of the source says.
public struct SourceView: Sendable {
    /// A topic of the source.
    public struct Topic: Sendable {
        /// `none` before Kafka 2.8.
        public let id: TopicID
        public let error: ErrorCode
        public let partitionCount: Int
        fileprivate var leaders: [Int32: Leader] = [:]

        /// Whether the source has deleted the topic with this ID, and created this one.
        public func replaces(_ known: TopicID) -> Bool { id != known && id != .none && known != .none }
    }

    /// The leader of a partition.
    public struct Leader: Sendable {
        public let node: Int32
        public let epoch: LeaderEpoch
    }

    public let clusterID: String?
    public let brokers: [MetadataResponse.MetadataResponseBroker]
    public private(set) var topics: NameDictionary<Topic> = [:]
    /// Whether the source has said that the mirror may not read `_schemas`.
    public var deniesSchemas = false

    public init(_ response: MetadataResponse, version: Int16) {
        clusterID = response.clusterID
        brokers = response.brokers
        for described in response.topics where !described.isInternal {
            guard let name = described.name else { continue }
            var topic = Topic(
                id: described.topicID, error: described.errorCode, partitionCount: described.partitions.count)
            for partition in described.partitions where partition.leaderID >= 0 {
                // Before version 9 the epochs can be out of date during reassignments.
                topic.leaders[partition.partitionIndex] = Leader(
                    node: partition.leaderID, epoch: version >= 9 ? partition.leaderEpoch : .none)
            }
            topics[name] = topic
        }
    }

    /// - Throws: why the partition cannot be fetched now.
    public func leader(of partition: TopicPartition) throws(MirrorFailure) -> Leader {
        guard let topic = topics[partition.topic], topic.error != .unknownTopicOrPartition else {
            throw MirrorFailure(
                "the source does not have the topic any more; delete it here, or fail it over")
        }
        if topic.error != .none { throw MirrorFailure("the source answers \(topic.error.name)") }
        guard let leader = topic.leaders[partition.partition] else {
            throw MirrorFailure("the source has no leader for the partition")
        }
        return leader
    }
}
