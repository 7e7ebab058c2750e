import KafkaProtocol

private let registryDenial = """
    {"error_code":40301,"message":"User:ANONYMOUS needs the permission Write on the topic 'events' \
    for the subject 'events-value'."}
    """

/// What Kafka answers to a caller without any permission (KafkaApis, ControllerApis, and `getErrorResponse`
/// of the requests), for the newest version of each request in `SampleRequests` and as `summary` writes it.
/// Nil: the API needs no permission.
let deniedAnswers: [APIKey: String?] = [
    // Without permission for the topic: 29, TOPIC_AUTHORIZATION_FAILED.
    .metadata: "BROKERS topics[errorCode=29 name=events]",
    .produce: "responses[topicID=ID partitionResponses[errorCode=29]]",
    .fetch: "responses[topicID=ID partitions[errorCode=29]]",
    .listOffsets: "topics[name=events partitions[errorCode=29, errorCode=29]]",
    .offsetForLeaderEpoch: "topics[topic=events partitions[errorCode=29]]",
    .deleteRecords: "topics[name=events partitions[errorCode=29]]",
    .createTopics: "topics[name=made-7 errorCode=29, name=events errorCode=29]",
    .deleteTopics: "responses[name=made-6 errorCode=29, topicID=ID errorCode=29]",
    .createPartitions: "results[name=made-7 errorCode=29]",
    .describeConfigs:
        "results[errorCode=29 resourceType=2 resourceName=made-7, "
        + "errorCode=31 resourceType=4 resourceName=1]",
    .alterConfigs: "responses[errorCode=29 resourceType=2 resourceName=made-7]",
    .incrementalAlterConfigs: "responses[errorCode=29 resourceType=2 resourceName=made-7]",
    .describeProducers: "topics[name=events partitions[errorCode=29]]",
    // Lists omit what the caller may not describe.
    .describeTopicPartitions: "", .listGroups: "", .listTransactions: "",

    // Without permission for the group: 30, GROUP_AUTHORIZATION_FAILED.
    .findCoordinator: "coordinators[key=g errorCode=30]",
    .joinGroup: "errorCode=30", .syncGroup: "errorCode=30", .heartbeat: "errorCode=30",
    .leaveGroup: "errorCode=30", .offsetDelete: "errorCode=30", .consumerGroupHeartbeat: "errorCode=30",
    .describeGroups: "groups[errorCode=30 groupID=g, errorCode=30 groupID=s, errorCode=30 groupID=none]",
    .consumerGroupDescribe:
        "groups[errorCode=30 groupID=k, errorCode=30 groupID=g, errorCode=30 groupID=none]",
    .deleteGroups: "results[groupID=none errorCode=30, groupID=s errorCode=30]",
    .offsetCommit: "topics[topicID=ID partitions[errorCode=30]]",
    .offsetFetch: "groups[groupID=s errorCode=30, groupID=t errorCode=30]",
    .streamsGroupHeartbeat: "errorCode=30", .streamsGroupDescribe: "groups[errorCode=30 groupID=app]",
    .shareGroupHeartbeat: "errorCode=30", .shareFetch: "errorCode=30", .shareAcknowledge: "errorCode=30",
    .alterShareGroupOffsets: "errorCode=30", .deleteShareGroupOffsets: "errorCode=30",
    .shareGroupDescribe: "groups[errorCode=30 groupID=q]",
    .describeShareGroupOffsets: "groups[groupID=q errorCode=30]",

    // Without permission for the transactional ID: 53, TRANSACTIONAL_ID_AUTHORIZATION_FAILED.
    .addOffsetsToTxn: "errorCode=53", .endTxn: "errorCode=53",
    .txnOffsetCommit: "topics[topicID=ID partitions[errorCode=53]]",
    .describeTransactions: "transactionStates[errorCode=53 transactionalID=t, errorCode=53]",

    // Without permission for the cluster: 31, CLUSTER_AUTHORIZATION_FAILED.
    .initProducerID: "errorCode=31", .addPartitionsToTxn: "errorCode=31",
    .writeTxnMarkers:
        "markers[producerID=5 topics[name=events partitions[errorCode=31, partitionIndex=7 errorCode=31]]]",
    .electLeaders:
        "errorCode=31 replicaElectionResults[topic=events "
        + "partitionResult[errorCode=31, partitionID=7 errorCode=31]]",
    .alterPartitionReassignments:
        "allowReplicationFactorChange=true errorCode=31 responses[name=events partitions[errorCode=31]]",
    .listPartitionReassignments: "errorCode=31 topics[name=events partitions[]]",
    .updateFeatures: "errorCode=31", .unregisterBroker: "errorCode=31", .addRaftVoter: "errorCode=31",
    .removeRaftVoter: "errorCode=31", .describeQuorum: "errorCode=31", .describeLogDirs: "errorCode=31",
    .alterReplicaLogDirs: "results[topicName=events partitions[errorCode=31]]",
    .listConfigResources: "errorCode=31", .describeClientQuotas: "errorCode=31",
    .alterClientQuotas: "entries[errorCode=31 entity[entityType=user entityName=a]]",
    .describeUserScramCredentials: "errorCode=31 results[errorCode=31]",
    .alterUserScramCredentials: "results[user=a errorCode=31]",
    .describeACLs: "errorCode=31", .createACLs: "results[errorCode=31]",
    .deleteACLs: "filterResults[errorCode=31]", .coordinate: "errorCode=31 isComplete=true",

    // The balancer.
    .balance: "errorCode=31", .reportLoad: "errorCode=31",
    .manageMirror: "errorCode=31", .updateMirror: "errorCode=31", .mirrorProgress: "errorCode=31",

    // Between nodes.
    .initializeShareGroupState: "results[partitions[errorCode=31]]",
    .readShareGroupState: "results[partitions[errorCode=31]]",
    .writeShareGroupState: "results[partitions[errorCode=31]]",
    .deleteShareGroupState: "results[partitions[errorCode=31]]",
    .readShareGroupStateSummary: "results[partitions[errorCode=31]]",
    .registerLosses: "errorCode=31", .commitRemoteLog: "errorCode=31", .scrub: "errorCode=31",
    .setAside: "errorCode=31",
    .describeTraffic: "errorCode=31", .describeClients: "errorCode=31",
    .readReplica: "errorCode=31", .replicaStream: "errorCode=31",
    .readSchemas: "errorCode=31", .schemaRegistry: "status=403 body\(Array(registryDenial.utf8))",
    .alterPartition: "errorCode=31", .assignReplicasToDirs: "errorCode=31", .updateRaftVoter: "errorCode=31",
    .vote: "errorCode=31", .beginQuorumEpoch: "errorCode=31", .endQuorumEpoch: "errorCode=31",
    .fetchSnapshot: "errorCode=31", .brokerRegistration: "errorCode=31",
    .brokerHeartbeat: "errorCode=31 isFenced=true", .allocateProducerIDs: "errorCode=31",
    .envelope: "errorCode=31", .controllerRegistration: "errorCode=31", .unregisterController: "errorCode=31",

    // Everyone may describe the cluster; its operations are left out.
    .apiVersions: nil, .describeCluster: nil, .getTelemetrySubscriptions: nil, .pushTelemetry: nil,
    .saslHandshake: nil, .saslAuthenticate: nil, .createDelegationToken: nil, .renewDelegationToken: nil,
    .expireDelegationToken: nil, .describeDelegationToken: nil,
]
