internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import RaftController
internal import RecordFormat
internal import Security

/// Makes the topics of a Metadata response from a snapshot, so that it can run on any thread.
struct TopicDescriber: Sendable {
    typealias Topic = MetadataResponse.MetadataResponseTopic

    let metadata: MetadataImage
    private let peerView: PeerView
    private let nodeID: Int32
    private let version: Int16
    /// Only on request, because some clients fail on tagged fields that they do not know.
    private let namesIncomplete: Bool
    private let operations: (@Sendable (String) -> Int32)?

    init(_ request: MetadataRequest, _ context: RequestContext) {
        (metadata, peerView, nodeID) = (context.core.metadata, context.core.peerView, context.core.nodeID)
        version = context.version
        namesIncomplete = IncompleteQuestionField.isPresent(in: request.unknownTaggedFields)
        operations = request.includeTopicAuthorizedOperations ? context.authorizedOperations(on: .topic) : nil
    }

    /// Whether a topic's description depends only on the metadata and the version of the request.
    var isSameForAll: Bool { !namesIncomplete && operations == nil && !peerView.isCutOff }

    func describe(
        _ asked: MetadataRequest.MetadataRequestTopic, _ allowed: AllowedNames,
        _ errors: NameDictionary<ErrorCode>
    ) -> Topic {
        let topics = metadata.topics
        let known = asked.topicID == .none ? asked.name : topics[asked.topicID]?.name
        if let known, !allowed.contains(known) {
            // Neither the name for an ID nor the ID of a name is told, nor whether the topic exists.
            return Topic(
                errorCode: .topicAuthorizationFailed,
                name: asked.topicID == .none ? known : version >= 12 ? nil : "",
                topicID: asked.topicID)
        }
        if let name = asked.name, asked.topicID == .none {
            if let topic = topics[visible: name] { return describe(topic) }
            let error: ErrorCode =
                LogLayout.isValidTopic(name)
                ? errors[name] ?? .unknownTopicOrPartition : .invalidTopicException
            return Topic(errorCode: error, name: name)
        }
        if let topic = topics[visible: asked.topicID] { return describe(topic) }
        return Topic(
            errorCode: .unknownTopicID, name: version >= 12 ? nil : "", topicID: asked.topicID)
    }

    func describe(_ topic: TopicImage) -> Topic {
        let partitions = topic.partitions.enumerated().map { number, partition in
            let leader = peerView.advertisedLeader(of: partition, by: nodeID)
            var described = MetadataResponse.MetadataResponsePartition(
                errorCode: leader < 0 ? .leaderNotAvailable : .none,
                partitionIndex: Int32(number), leaderID: leader,
                leaderEpoch: partition.leaderEpoch, replicaNodes: partition.replicas,
                inSyncReplicasNodes: partition.inSyncReplicas,
                offlineReplicas: metadata.offlineReplicas(of: partition))
            if version == 0 { omitOfflineReplicas(&described) }
            if namesIncomplete, !partition.reports.isEmpty {
                let incomplete = metadata.completeness(of: partition).incompleteReplicas
                described.unknownTaggedFields = [
                    IncompleteReplicasField.make(numbers: incomplete.map { Int64($0) })
                ]
            }
            return described
        }
        return Topic(
            name: topic.name, topicID: topic.id, isInternal: InternalTopics.contains(topic.name),
            partitions: partitions,
            topicAuthorizedOperations: operations?(topic.name) ?? MetadataHandler.operationsNotAsked)
    }

    func describe(_ topic: TopicImage, deletedFor period: GracePeriod) -> Topic {
        var described = describe(topic)
        described.unknownTaggedFields = [
            GracePeriodField.make(numbers: [period.start.rawValue, period.end.rawValue])
        ]
        return described
    }

    /// Clients of version 0 expect to find each replica among the brokers of the response.
    private func omitOfflineReplicas(_ partition: inout MetadataResponse.MetadataResponsePartition) {
        let offline = partition.offlineReplicas
        if offline.isEmpty { return }
        partition.replicaNodes.removeAll(where: offline.contains)
        partition.inSyncReplicasNodes.removeAll(where: offline.contains)
        if partition.errorCode == .none { partition.errorCode = .replicaNotAvailable }
    }
}
