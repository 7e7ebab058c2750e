internal import Base
internal import KafkaProtocol
public import RecordFormat

/// A partition whose replicas are being reassigned.
public struct OngoingReassignment: Hashable, Sendable {
    public let partition: TopicPartition
    /// All current replicas.
    public let replicas: [Int32]
    public let adding: [Int32]
    public let removing: [Int32]
}

extension Admin {
    /// Elects leaders: the preferred replica of each partition.
    ///
    /// - Parameters:
    ///   - partitions: nil for all. In this case partitions without an election are missing in the result.
    ///   - isUnclean: elects any live replica if none is in sync. Records that it is missing are lost.
    public func electLeaders(
        of partitions: [TopicPartition]?, isUnclean: Bool = false
    ) async throws(ClientError) -> [TopicPartition: Result<Void, ClientError>] {
        let request = ElectLeadersRequest(
            electionType: isUnclean ? 1 : 0,
            topicPartitions: partitions.map { partitions in
                NameDictionary(grouping: partitions, by: \.topic).sorted { $0.key < $1.key }.map {
                    .init(topic: $0, partitions: $1.map(\.partition))
                }
            }, timeoutMilliseconds: milliseconds)
        return try await ask(
            request, versions: (isUnclean ? 1 : 0)...ElectLeadersRequest.versions.upperBound,
            refusal: { response, broker in
                Self.failure(.electLeaders, broker, "partitions", response.errorCode, nil)
            },
            { response, broker in
                var results: [TopicPartition: Result<Void, ClientError>] = [:]
                for topic in response.replicaElectionResults {
                    for found in topic.partitionResult {
                        let partition = TopicPartition(topic: topic.topic, partition: found.partitionID)
                        results[partition] = outcome(
                            .electLeaders, broker, "\(partition)", found.errorCode, found.errorMessage)
                    }
                }
                return results
            })
    }

    /// Reassigns partitions to other brokers. The response comes when the moves have begun. The balancer of
    /// dmq takes the partitions as placed by hand.
    /// - Parameter targets: node IDs, the preferred leader first; nil cancels a reassignment.
    public func reassign(
        _ targets: [TopicPartition: [Int32]?]
    ) async throws(ClientError) -> [TopicPartition: Result<Void, ClientError>] {
        try await reassign(targets, isPlacedByHand: true)
    }

    /// Reassigns partitions to other brokers.
    /// - Parameter isPlacedByHand: false if any brokers would do, so that the balancer may move them again.
    public func reassign(
        _ targets: [TopicPartition: [Int32]?], isPlacedByHand: Bool
    ) async throws(ClientError) -> [TopicPartition: Result<Void, ClientError>] {
        var request = AlterPartitionReassignmentsRequest(
            timeoutMilliseconds: milliseconds,
            topics: NameDictionary(grouping: targets, by: \.key.topic).sorted { $0.key < $1.key }.map {
                name, targets in
                .init(
                    name: name,
                    partitions: targets.sorted { $0.key.partition < $1.key.partition }.map {
                        .init(partitionIndex: $0.key.partition, replicas: $0.value)
                    })
            })
        if !isPlacedByHand { request.unknownTaggedFields = [ComputedPlacementField.make()] }
        return try await ask(
            request,
            refusal: { response, broker in
                Self.failure(
                    .alterPartitionReassignments, broker, "partitions", response.errorCode,
                    response.errorMessage)
            },
            { response, broker in
                var results: [TopicPartition: Result<Void, ClientError>] = [:]
                for topic in response.responses {
                    for found in topic.partitions {
                        let partition = TopicPartition(topic: topic.name, partition: found.partitionIndex)
                        results[partition] = outcome(
                            .alterPartitionReassignments, broker, "\(partition)", found.errorCode,
                            found.errorMessage)
                    }
                }
                return results
            })
    }

    /// The reassignments in progress.
    public func listReassignments() async throws(ClientError) -> [OngoingReassignment] {
        try await ask(
            ListPartitionReassignmentsRequest(timeoutMilliseconds: milliseconds, topics: nil),
            refusal: { response, broker in
                Self.failure(
                    .listPartitionReassignments, broker, "partitions", response.errorCode,
                    response.errorMessage)
            },
            { response, _ in
                response.topics.flatMap { topic in
                    topic.partitions.map {
                        OngoingReassignment(
                            partition: TopicPartition(topic: topic.name, partition: $0.partitionIndex),
                            replicas: $0.replicas, adding: $0.addingReplicas, removing: $0.removingReplicas)
                    }
                }
            })
    }

    /// Removes an offline broker from the cluster for good.
    public func unregisterBroker(_ id: Int32) async throws(ClientError) {
        let _: Bool = try await ask(
            UnregisterBrokerRequest(brokerID: id),
            refusal: { response, broker in
                Self.failure(
                    .unregisterBroker, broker, "broker \(id)", response.errorCode, response.errorMessage)
            }, { _, _ in true })
    }
}
