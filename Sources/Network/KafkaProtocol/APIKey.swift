/// The API that an error or an observed request belongs to. The raw value is its key in request headers.
///
/// The cases are the APIs of release 0.5.0. None is added, so that exhaustive switches keep compiling.
/// Later APIs are reported as `envelope`, which a client never sends.
public enum APIKey: Int16, Hashable, Sendable, CaseIterable {
    case produce = 0
    case fetch = 1
    case listOffsets = 2
    case metadata = 3
    case offsetCommit = 8
    case offsetFetch = 9
    case findCoordinator = 10
    case joinGroup = 11
    case heartbeat = 12
    case leaveGroup = 13
    case syncGroup = 14
    case describeGroups = 15
    case listGroups = 16
    case saslHandshake = 17
    case apiVersions = 18
    case createTopics = 19
    case deleteTopics = 20
    case deleteRecords = 21
    case initProducerID = 22
    case offsetForLeaderEpoch = 23
    case addPartitionsToTxn = 24
    case addOffsetsToTxn = 25
    case endTxn = 26
    case writeTxnMarkers = 27
    case txnOffsetCommit = 28
    case describeACLs = 29
    case createACLs = 30
    case deleteACLs = 31
    case describeConfigs = 32
    case alterConfigs = 33
    case alterReplicaLogDirs = 34
    case describeLogDirs = 35
    case saslAuthenticate = 36
    case createPartitions = 37
    case createDelegationToken = 38
    case renewDelegationToken = 39
    case expireDelegationToken = 40
    case describeDelegationToken = 41
    case deleteGroups = 42
    case electLeaders = 43
    case incrementalAlterConfigs = 44
    case alterPartitionReassignments = 45
    case listPartitionReassignments = 46
    case offsetDelete = 47
    case describeClientQuotas = 48
    case alterClientQuotas = 49
    case describeUserScramCredentials = 50
    case alterUserScramCredentials = 51
    case vote = 52
    case beginQuorumEpoch = 53
    case endQuorumEpoch = 54
    case describeQuorum = 55
    case alterPartition = 56
    case updateFeatures = 57
    case envelope = 58
    case fetchSnapshot = 59
    case describeCluster = 60
    case describeProducers = 61
    case brokerRegistration = 62
    case brokerHeartbeat = 63
    case unregisterBroker = 64
    case describeTransactions = 65
    case listTransactions = 66
    case allocateProducerIDs = 67
    case consumerGroupHeartbeat = 68
    case consumerGroupDescribe = 69
    case controllerRegistration = 70
    case getTelemetrySubscriptions = 71
    case pushTelemetry = 72
    case assignReplicasToDirs = 73
    case listConfigResources = 74
    case describeTopicPartitions = 75
    case shareGroupHeartbeat = 76
    case shareGroupDescribe = 77
    case shareFetch = 78
    case shareAcknowledge = 79
    case addRaftVoter = 80
    case removeRaftVoter = 81
    case updateRaftVoter = 82
    case initializeShareGroupState = 83
    case readShareGroupState = 84
    case writeShareGroupState = 85
    case deleteShareGroupState = 86
    case readShareGroupStateSummary = 87
    case streamsGroupHeartbeat = 88
    case streamsGroupDescribe = 89
    case describeShareGroupOffsets = 90
    case alterShareGroupOffsets = 91
    case deleteShareGroupOffsets = 92
    case unregisterController = 94
    case coordinate = 200
    case balance = 201
    case reportLoad = 202
    case replicaStream = 203
    case describeTraffic = 204
    case commitRemoteLog = 230
    case manageMirror = 240
    case updateMirror = 241
    case mirrorProgress = 242
    case scrub = 250
    case readReplica = 251
    case schemaRegistry = 252
    case readSchemas = 253
    case setAside = 254
}

extension APIKey {
    /// Kafka's name for it, such as "Produce".
    public var name: String { wire.name }

    /// The versions that this code can read and write. A broker may serve fewer.
    public var versions: ClosedRange<Int16> { wire.versions }

    /// The first version with compact lengths and tagged fields; `Int16.max` if there is none.
    public var firstFlexibleVersion: Int16 { wire.firstFlexibleVersion }

    /// The version of the header before a request of this API.
    public func requestHeaderVersion(_ version: Int16) -> Int16 { wire.requestHeaderVersion(version) }

    /// The version of the header before a response of this API.
    public func responseHeaderVersion(_ version: Int16) -> Int16 { wire.responseHeaderVersion(version) }

    private var wire: WireAPI { WireAPI(rawValue: rawValue) ?? .envelope }
}

extension WireAPI {
    /// The key under which errors and observers report this API to users of the client.
    package var reportedKey: APIKey { APIKey(rawValue: rawValue) ?? .envelope }
}
