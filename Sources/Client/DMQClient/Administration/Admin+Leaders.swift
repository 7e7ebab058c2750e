internal import KafkaProtocol
public import RecordFormat

/// The replicas of a partition that may become its leader.
public struct LeaderCandidates: Hashable, Sendable {
    public let inSyncReplicas: [Int32]
    /// Replicas that are not in sync, but have all committed records (KIP-966).
    public let eligibleReplicas: [Int32]
    /// Replicas that were eligible until an unclean shutdown.
    public let lastKnownEligibleReplicas: [Int32]
}

extension Admin {
    /// The possible leaders of each partition of a topic.
    public func describeLeaderCandidates(
        of topic: String
    ) async throws(ClientError) -> [Int32: LeaderCandidates] {
        var request = DescribeTopicPartitionsRequest(topics: [.init(name: topic)])
        var candidates: [Int32: LeaderCandidates] = [:]
        while true {
            let page = try await ask(
                request, to: .any,
                refusal: { response, broker in
                    let code = response.topics.first?.errorCode ?? .unknownServerError
                    return Self.failure(.describeTopicPartitions, broker, "topic \(topic)", code, nil)
                }, { response, _ in response })
            let countBefore = candidates.count
            for found in page.topics.flatMap(\.partitions) {
                candidates[found.partitionIndex] = LeaderCandidates(
                    inSyncReplicas: found.inSyncReplicasNodes,
                    eligibleReplicas: found.eligibleLeaderReplicas ?? [],
                    lastKnownEligibleReplicas: found.lastKnownEligibleLeaderReplicas ?? [])
            }
            guard let next = page.nextCursor, candidates.count > countBefore else { return candidates }
            request.cursor = .init(topicName: next.topicName, partitionIndex: next.partitionIndex)
        }
    }

    /// The offset after the last record of a leader epoch; nil if the leader does not know the epoch. A
    /// stored position of that epoch beyond this offset refers to records that were truncated.
    public func endOffset(
        of epoch: LeaderEpoch, in partition: TopicPartition
    ) async throws(ClientError) -> Offset? {
        let leader = try Self.leader(of: partition, try await client.topic(partition.topic))
        let request = OffsetForLeaderEpochRequest(
            replicaID: -1,
            topics: [
                .init(
                    topic: partition.topic,
                    partitions: [.init(partition: partition.partition, leaderEpoch: epoch)])
            ])
        let end = try await ask(
            request, to: .node(leader),
            refusal: { response, broker in
                let code = response.topics.first?.partitions.first?.errorCode ?? .unknownServerError
                return Self.failure(.offsetForLeaderEpoch, broker, "\(partition)", code, nil)
            }, { response, _ in response.topics.first?.partitions.first?.endOffset })
        return end.flatMap { $0 < .zero ? nil : $0 }
    }
}
