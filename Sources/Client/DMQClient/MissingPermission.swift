internal import KafkaProtocol
internal import NodeLinks
internal import Security

/// Names the permission that a denied request needs. Most responses have only an error code.
public enum MissingPermission {
    /// The user for descriptions of errors. An error does not know its client, so the command line sets this.
    public static let user = TaskLocal<String>(wrappedValue: "the user")

    /// Nil if the code is no denial.
    /// - Parameter subject: of `ClientError.refused`.
    static func text(_ api: APIKey, _ code: ErrorCode, subject: String) -> String? {
        let noun: String
        switch code {
        case .topicAuthorizationFailed: noun = "topic"
        case .groupAuthorizationFailed: noun = "group"
        case .transactionalIDAuthorizationFailed: noun = "transactional ID"
        case .clusterAuthorizationFailed: noun = "cluster"
        default: return nil
        }
        var resource = subject.hasPrefix(noun + " ") ? subject : "the \(noun) of \(subject)"
        if code == .clusterAuthorizationFailed { resource = "the cluster" }
        // Either permission is enough, and this one is needed in any case (KIP-679).
        if code == .clusterAuthorizationFailed, api == .initProducerID { resource = "any topic" }
        guard let operation = operation(api, code) else { return nil }
        return denialText(user: user.get(), operation: operation.name, resource: resource)
            + (api == .metadata ? " (or Create, if it is to be created)" : "")
    }

    private static func operation(_ api: APIKey, _ code: ErrorCode) -> AccessOperation? {
        switch api {
        case .produce, .initProducerID, .addPartitionsToTxn, .endTxn: .write
        case .addOffsetsToTxn, .txnOffsetCommit: code == .transactionalIDAuthorizationFailed ? .write : .read
        case .fetch, .joinGroup, .syncGroup, .heartbeat, .leaveGroup, .offsetCommit, .describeProducers: .read
        case .shareFetch, .shareAcknowledge, .alterShareGroupOffsets: .read
        case .shareGroupDescribe, .describeShareGroupOffsets, .streamsGroupDescribe: .describe
        case .consumerGroupHeartbeat, .shareGroupHeartbeat:
            code == .topicAuthorizationFailed ? .describe : .read
        case .offsetDelete, .deleteShareGroupOffsets: code == .topicAuthorizationFailed ? .read : .delete
        case .createTopics: .create
        case .deleteTopics, .deleteRecords, .deleteGroups: .delete
        case .describeConfigs, .describeClientQuotas, .listConfigResources: .describeConfigurations
        case .alterConfigs, .incrementalAlterConfigs, .alterClientQuotas: .alterConfigurations
        case .createPartitions, .createACLs, .deleteACLs, .electLeaders, .alterPartitionReassignments,
            .alterReplicaLogDirs, .alterUserScramCredentials, .updateFeatures, .unregisterBroker,
            .addRaftVoter,
            .removeRaftVoter, .writeTxnMarkers:
            .alter
        // The broker names a missing Describe itself.
        case .balance, .coordinate, .manageMirror: .alter
        case .scrub: code == .topicAuthorizationFailed ? .delete : .alter
        case .metadata, .listOffsets, .offsetForLeaderEpoch, .findCoordinator, .offsetFetch, .describeGroups,
            .consumerGroupDescribe, .listGroups, .describeACLs, .describeLogDirs, .describeQuorum,
            .describeCluster, .listPartitionReassignments, .describeUserScramCredentials,
            .describeTransactions,
            .listTransactions, .describeTopicPartitions, .describeTraffic, .describeClients:
            .describe
        default: nil
        }
    }
}
