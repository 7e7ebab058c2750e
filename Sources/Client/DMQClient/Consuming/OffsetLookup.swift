internal import Base
internal import KafkaProtocol
internal import NodeLinks
public import RecordFormat
internal import Transport

/// Which offset of a partition to look up.
public enum OffsetQuery: Hashable, Sendable {
    case earliest
    /// The log end offset; with `readCommitted` the last stable offset.
    case latest
    /// The first record with this timestamp or a later one.
    case timestamp(Timestamp)
    /// The record with the largest timestamp (KIP-734).
    case largestTimestamp

    init(_ start: StartPosition) {
        switch start {
        case .earliest, .offset: self = .earliest
        case .latest, .last: self = .latest
        case .timestamp(let time): self = .timestamp(time)
        }
    }

    var wireTimestamp: Int64 {
        switch self {
        case .earliest: -2
        case .latest: -1
        case .largestTimestamp: -3
        case .timestamp(let time): time.rawValue
        }
    }
}

/// An offset found by a leader.
public struct FoundOffset: Hashable, Sendable {
    /// -1 if no record matches.
    public let offset: Offset
    public let timestamp: Timestamp
    public let leaderEpoch: LeaderEpoch
}

/// ListOffsets requests to leaders.
enum OffsetLookup {
    typealias Results = [TopicPartition: Result<FoundOffset, ClientError>]

    static let consumerID: Int32 = -1

    /// Sends one request to one broker.
    /// - Parameter connectMilliseconds: fails if there is no connection after this time.
    static func ask(
        _ core: ClientCore, _ partitions: [TopicPartition], _ query: OffsetQuery, isolation: IsolationLevel,
        at node: Int32, milliseconds: Int64, connectMilliseconds: Int64? = nil, replicaID: Int32 = consumerID,
        _ completion: @escaping (Results) -> Void
    ) {
        guard let connection = core.connection(node) else {
            return completion(every(partitions, .absent(.node(node))))
        }
        var topics: [String: [ListOffsetsRequest.ListOffsetsPartition]] = [:]
        for partition in partitions {
            topics[partition.topic, default: []].append(
                ListOffsetsRequest.ListOffsetsPartition(
                    partitionIndex: partition.partition, currentLeaderEpoch: .none,
                    timestamp: query.wireTimestamp))
        }
        let request = ListOffsetsRequest(
            replicaID: replicaID, isolationLevel: isolation.rawValue,
            topics: topics.map { ListOffsetsRequest.ListOffsetsTopic(name: $0, partitions: $1) },
            timeoutMilliseconds: Int32(clamping: milliseconds))
        let oldest: Int16 = query == .largestTimestamp ? 7 : isolation == .readCommitted ? 2 : 1
        let versions = oldest...ListOffsetsRequest.versions.upperBound
        core.send(
            request, to: connection, versions: versions, milliseconds: milliseconds,
            connectMilliseconds: connectMilliseconds, isRepeatable: true
        ) { result in
            switch result {
            case .failure(let error): completion(every(partitions, error))
            case .success(let answer): completion(read(answer, partitions))
            }
        }
    }

    private static func every(_ partitions: [TopicPartition], _ error: ClientError) -> Results {
        Dictionary(partitions.map { ($0, .failure(error)) }, uniquingKeysWith: { first, _ in first })
    }

    private static func read(_ answer: Answer<ListOffsetsResponse>, _ partitions: [TopicPartition]) -> Results
    {
        var results = every(
            partitions,
            .malformed(
                node: answer.node, api: .listOffsets, reason: "the partition is missing in the response"))
        for topic in answer.body.topics {
            for found in topic.partitions {
                let partition = TopicPartition(topic: topic.name, partition: found.partitionIndex)
                if found.errorCode == .none {
                    results[partition] = .success(
                        FoundOffset(
                            offset: found.offset, timestamp: Timestamp(found.timestamp),
                            leaderEpoch: found.leaderEpoch))
                } else {
                    results[partition] = .failure(
                        .refused(
                            broker: answer.node, api: .listOffsets, subject: "\(partition)",
                            code: found.errorCode, message: nil))
                }
            }
        }
        return results
    }
}
