internal import Base
internal import KafkaProtocol

/// Responses to requests about the cluster from callers without the permission: Kafka's, in which
/// CLUSTER_AUTHORIZATION_FAILED stands for everything that the request asked for.
enum DeniedRequest {
    private static let code = ErrorCode.clusterAuthorizationFailed
    private static let message = code.message

    static func answer(_ request: some RequestMessage, _ context: RequestContext) {
        guard let response = response(to: request) else {
            // Clients could misread any other answer.
            return context.connection.close(because: "\(context.caller.principal) is not authorized")
        }
        context.respond(response)
    }

    /// Nil for requests that are not about the cluster.
    static func response(to request: some RequestMessage) -> (any ResponseMessage)? {
        ofAdministrator(request) ?? ofResources(request) ?? ofNode(request)
    }

    // MARK: Administration

    private static func ofAdministrator(_ request: some RequestMessage) -> (any ResponseMessage)? {
        switch request {
        case is UpdateFeaturesRequest: UpdateFeaturesResponse(errorCode: code, errorMessage: message)
        case is UnregisterBrokerRequest: UnregisterBrokerResponse(errorCode: code, errorMessage: message)
        case is AddRaftVoterRequest: AddRaftVoterResponse(errorCode: code, errorMessage: message)
        case is RemoveRaftVoterRequest: RemoveRaftVoterResponse(errorCode: code, errorMessage: message)
        case is DescribeLogDirsRequest: DescribeLogDirsResponse(errorCode: code)
        case is ListConfigResourcesRequest: ListConfigResourcesResponse(errorCode: code)
        case is DescribeClientQuotasRequest:
            DescribeClientQuotasResponse(errorCode: code, errorMessage: message, entries: nil)
        case is DescribeQuorumRequest: DescribeQuorumResponse(errorCode: code, errorMessage: message)
        case is DescribeACLsRequest: DescribeACLsResponse(errorCode: code, errorMessage: message)
        case let request as CreateACLsRequest:
            CreateACLsResponse(
                results: request.creations.map { _ in .init(errorCode: code, errorMessage: message) })
        case let request as DeleteACLsRequest:
            DeleteACLsResponse(
                filterResults: request.filters.map { _ in .init(errorCode: code, errorMessage: message) })
        case let request as DescribeUserScramCredentialsRequest:
            DescribeUserScramCredentialsResponse(
                errorCode: code, errorMessage: message,
                results: (request.users ?? []).map { _ in .init(errorCode: code, errorMessage: message) })
        case let request as AlterUserScramCredentialsRequest:
            AlterUserScramCredentialsResponse(
                results: NameSet(request.deletions.map(\.name) + request.upsertions.map(\.name)).sorted().map
                {
                    .init(user: $0, errorCode: code, errorMessage: message)
                })
        case is CoordinateRequest: CoordinateResponse(errorCode: code, errorMessage: message)
        default: nil
        }
    }

    /// Requests with an error for each topic, partition or entity.
    private static func ofResources(_ request: some RequestMessage) -> (any ResponseMessage)? {
        switch request {
        case let request as ElectLeadersRequest:
            ElectLeadersResponse(
                errorCode: code,
                replicaElectionResults: (request.topicPartitions ?? []).map { topic in
                    .init(
                        topic: topic.topic,
                        partitionResult: topic.partitions.map {
                            .init(partitionID: $0, errorCode: code, errorMessage: message)
                        })
                })
        case let request as AlterPartitionReassignmentsRequest:
            AlterPartitionReassignmentsResponse(
                errorCode: code, errorMessage: message,
                responses: request.topics.map { topic in
                    .init(
                        name: topic.name,
                        partitions: topic.partitions.map {
                            .init(
                                partitionIndex: $0.partitionIndex, errorCode: code, errorMessage: message)
                        })
                })
        case let request as ListPartitionReassignmentsRequest:
            ListPartitionReassignmentsResponse(
                errorCode: code, errorMessage: message,
                topics: (request.topics ?? []).map { topic in
                    .init(
                        name: topic.name,
                        partitions: topic.partitionIndexes.map { .init(partitionIndex: $0) })
                })
        case let request as AlterReplicaLogDirsRequest:
            AlterReplicaLogDirsResponse(
                results: request.dirs.flatMap(\.topics).map { topic in
                    .init(
                        topicName: topic.name,
                        partitions: topic.partitions.map { .init(partitionIndex: $0, errorCode: code) })
                })
        case let request as AlterClientQuotasRequest:
            AlterClientQuotasResponse(
                entries: request.entries.map { entry in
                    .init(
                        errorCode: code, errorMessage: message,
                        entity: entry.entity.map {
                            .init(entityType: $0.entityType, entityName: $0.entityName)
                        })
                })
        case let request as WriteTxnMarkersRequest:
            WriteTxnMarkersResponse(
                markers: request.markers.map { marker in
                    .init(
                        producerID: marker.producerID,
                        topics: marker.topics.map { topic in
                            .init(
                                name: topic.name,
                                partitions: topic.partitionIndexes.map {
                                    .init(partitionIndex: $0, errorCode: code)
                                })
                        })
                })
        default: nil
        }
    }

    // MARK: Other nodes

    private static func ofNode(_ request: some RequestMessage) -> (any ResponseMessage)? {
        switch request {
        case is VoteRequest: VoteResponse(errorCode: code)
        case is BeginQuorumEpochRequest: BeginQuorumEpochResponse(errorCode: code)
        case is EndQuorumEpochRequest: EndQuorumEpochResponse(errorCode: code)
        case is FetchSnapshotRequest: FetchSnapshotResponse(errorCode: code)
        case is UpdateRaftVoterRequest: UpdateRaftVoterResponse(errorCode: code)
        case is BrokerRegistrationRequest: BrokerRegistrationResponse(errorCode: code)
        case is BrokerHeartbeatRequest: BrokerHeartbeatResponse(errorCode: code)
        case is AllocateProducerIDsRequest: AllocateProducerIDsResponse(errorCode: code)
        case is AlterPartitionRequest: AlterPartitionResponse(errorCode: code)
        case is AssignReplicasToDirsRequest: AssignReplicasToDirsResponse(errorCode: code)
        case is EnvelopeRequest: EnvelopeResponse(errorCode: code)
        default: nil
        }
    }
}
