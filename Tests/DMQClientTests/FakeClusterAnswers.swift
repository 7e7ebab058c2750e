import KafkaProtocol
import RecordFormat

/// What the fake broker answers to requests about replicas, quotas and the metadata quorum.
struct FakeClusterAnswers {
    private let base: FakeAnswers

    init(_ base: FakeAnswers) { self.base = base }

    /// Nil for other APIs.
    func answer(_ api: APIKey) throws -> [UInt8]? {
        switch api {
        case .electLeaders:
            return try base.encoded(
                ElectLeadersResponse(replicaElectionResults: [
                    .init(topic: "t", partitionResult: [.init(partitionID: 0, errorMessage: nil)])
                ]))
        case .alterPartitionReassignments:
            return try base.encoded(
                AlterPartitionReassignmentsResponse(responses: [
                    .init(name: "t", partitions: [.init(partitionIndex: 0, errorMessage: nil)])
                ]))
        case .listPartitionReassignments: return try base.encoded(ListPartitionReassignmentsResponse())
        case .unregisterBroker: return try base.encoded(UnregisterBrokerResponse())
        case .updateFeatures: return try base.encoded(UpdateFeaturesResponse())
        case .addRaftVoter: return try base.encoded(AddRaftVoterResponse())
        case .removeRaftVoter: return try base.encoded(RemoveRaftVoterResponse())
        case .describeQuorum:
            return try base.encoded(
                DescribeQuorumResponse(topics: [
                    .init(
                        topicName: "__cluster_metadata",
                        partitions: [
                            .init(
                                errorCode: base.refusal ?? .none, leaderID: 1,
                                currentVoters: [.init(replicaID: 1)])
                        ])
                ]))
        case .describeClientQuotas:
            return try base.encoded(
                DescribeClientQuotasResponse(entries: [
                    .init(
                        entity: [.init(entityType: "client-id", entityName: nil)],
                        values: [.init(key: "producer_byte_rate", value: 5)])
                ]))
        case .alterClientQuotas: return try base.encoded(AlterClientQuotasResponse(entries: [.init()]))
        case .alterReplicaLogDirs:
            return try base.encoded(
                AlterReplicaLogDirsResponse(
                    results: base.decoded(AlterReplicaLogDirsRequest.self).dirs.flatMap(\.topics).map {
                        topic in
                        .init(
                            topicName: topic.name,
                            partitions: topic.partitions.map { .init(partitionIndex: $0) })
                    }))
        case .alterConfigs: return try replace(base.decoded(AlterConfigsRequest.self))
        default: return nil
        }
    }

    private func replace(_ request: AlterConfigsRequest) throws -> [UInt8] {
        let results = base.broker.state.withLock { state in
            request.resources.map { resource in
                var values: [String: String] = [:]
                for config in resource.configs { values[config.name] = config.value }
                state.settings[resource.resourceName] = values
                return AlterConfigsResponse.AlterConfigsResourceResponse(
                    resourceType: resource.resourceType, resourceName: resource.resourceName)
            }
        }
        return try base.encoded(AlterConfigsResponse(responses: results))
    }
}
