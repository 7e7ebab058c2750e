internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// A fetch session (KIP-227): after the first request only changes are sent.
struct FetchSession {
    /// The state of a partition in the session.
    struct Entry: Equatable {
        var offset: Offset
        var leaderEpoch: LeaderEpoch
        var topicID: TopicID
    }

    private(set) var id: Int32 = 0
    private var epoch: Int32 = 0
    private var told: [TopicPartition: Entry] = [:]

    /// The request for `wanted`, without partitions that have not changed.
    mutating func request(
        _ wanted: [TopicPartition: Entry], _ configuration: ConsumerConfiguration
    ) -> FetchRequest {
        var said = epoch == 0 ? wanted : wanted.filter { told[$0.key] != $0.value }
        // The broker would keep a deleted topic's partitions beside those of its successor, and fail them.
        if said.contains(where: { partition, entry in
            told[partition].map { $0.topicID != entry.topicID } ?? false
        }) {
            reset()
            said = wanted
        }
        let isFull = epoch == 0
        var topics: [String: FetchRequest.FetchTopic] = [:]
        for (partition, entry) in said.sorted(by: { $0.key.partition < $1.key.partition }) {
            topics[
                partition.topic,
                default: FetchRequest.FetchTopic(topic: partition.topic, topicID: entry.topicID)
            ].partitions.append(
                FetchRequest.FetchPartition(
                    partition: partition.partition, currentLeaderEpoch: entry.leaderEpoch,
                    fetchOffset: entry.offset, lastFetchedEpoch: .none, logStartOffset: Offset(-1),
                    partitionMaxBytes: Int32(clamping: configuration.partitionByteCount)))
        }
        var forgotten: [String: FetchRequest.ForgottenTopic] = [:]
        if !isFull {
            for (partition, entry) in told where wanted[partition] == nil {
                forgotten[
                    partition.topic,
                    default: FetchRequest.ForgottenTopic(topic: partition.topic, topicID: entry.topicID)
                ].partitions.append(partition.partition)
            }
        }
        told = wanted
        return FetchRequest(
            replicaID: -1, maxWaitMilliseconds: Int32(clamping: configuration.waitMilliseconds),
            minBytes: Int32(clamping: configuration.minimumByteCount),
            maxBytes: Int32(clamping: configuration.maximumByteCount),
            isolationLevel: configuration.isolation.rawValue, sessionID: id, sessionEpoch: epoch,
            topics: topics.values.sorted { $0.topic < $1.topic },
            forgottenTopicsData: forgotten.values.sorted { $0.topic < $1.topic },
            rackID: configuration.rack ?? "")
    }

    /// Advances the session after a response.
    mutating func answered(sessionID: Int32) {
        if sessionID == 0 { return reset() }
        id = sessionID
        epoch = SerialNumber.next(after: epoch)
    }

    /// Starts a new session with the next request, after an error or a missing response.
    mutating func reset() {
        id = 0
        epoch = 0
        told = [:]
    }
}
