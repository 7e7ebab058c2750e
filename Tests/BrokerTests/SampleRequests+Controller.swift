import KafkaProtocol
import RecordFormat

@testable import Broker
@testable import BrokerCore

extension SampleRequests {
    static let registration = SchemaRegistryRequest(
        method: "POST", path: ["subjects", "events-value", "versions"],
        body: Array(#"{"schema":"\"int\""}"#.utf8))

    /// Those that change what the cluster is, all of them about what is not there.
    func controller(_ visitor: some RequestVisitor) throws {
        let disk = DirectoryID(UniqueID(high: 6, low: 7))
        try visitAll(visitor) { _ in
            ElectLeadersRequest(topicPartitions: [.init(topic: "events", partitions: [0, 7])])
        }
        try visitAll(visitor) { _ in
            AlterPartitionReassignmentsRequest(topics: [
                .init(name: "events", partitions: [.init(partitionIndex: 0, replicas: nil)])
            ])
        }
        try visitAll(visitor) { _ in
            ListPartitionReassignmentsRequest(topics: [.init(name: "events", partitionIndexes: [0])])
        }
        try visitAll(visitor) { _ in ManageMirrorRequest() }
        try visitAll(visitor) { _ in
            UpdateMirrorRequest(name: "m", revision: -1, removesMirror: true, values: [.init(name: "topics")])
        }
        try visitAll(visitor) { _ in MirrorProgressRequest(name: "m") }
        try visitAll(visitor) { _ in BalanceRequest(operation: BalanceOperation.resume.rawValue) }
        try visitAll(visitor) { _ in
            ReportLoadRequest(
                brokerID: 7, directories: [.init()], topics: [.init(topicID: topicID, partitions: [.init()])])
        }
        try visitAll(visitor) { _ in CommitRemoteLogRequest(brokerID: 7, topicID: topicID) }
        try visitAll(visitor) { _ in
            ScrubRequest(operation: ScrubOperation.start.rawValue, includesPeers: true)
        }
        try visitAll(visitor) { _ in SetAsideRequest() }
        try visitAll(visitor) { _ in RegisterLossesRequest(brokerID: 7, changes: [.init(topic: "t")]) }
        try visitAll(visitor) { _ in DescribeTrafficRequest() }
        try visitAll(visitor) { _ in DescribeClientsRequest() }
        try visitAll(visitor) { _ in ReadReplicaRequest(topicID: topicID) }
        try visitAll(visitor) { _ in ReplicaStreamRequest(replicaID: 7) }
        try visitAll(visitor) { _ in Self.registration }
        try visitAll(visitor) { _ in ReadSchemasRequest(topicID: topicID) }
        try visitAll(visitor) { _ in
            AlterPartitionRequest(brokerID: 7, topics: [.init(topicID: topicID, partitions: [.init()])])
        }
        try visitAll(visitor) { _ in
            AssignReplicasToDirsRequest(brokerID: 7, directories: [.init(id: disk.rawValue)])
        }
        try visitAll(visitor) { _ in
            UpdateFeaturesRequest(featureUpdates: [.init(feature: "none", maxVersionLevel: 1)])
        }
        try visitAll(visitor) { _ in UnregisterBrokerRequest(brokerID: 7) }
        try visitAll(visitor) { _ in ControllerRegistrationRequest(controllerID: 8) }
        try visitAll(visitor) { _ in UnregisterControllerRequest(controllerID: 7) }
        try visitAll(visitor) { _ in AddRaftVoterRequest(clusterID: nil, voterID: 7, voterDirectoryID: disk) }
        try visitAll(visitor) { _ in
            RemoveRaftVoterRequest(clusterID: nil, voterID: 7, voterDirectoryID: disk)
        }
        try visitAll(visitor) { _ in
            UpdateRaftVoterRequest(clusterID: nil, voterID: 7, voterDirectoryID: disk)
        }
    }
}
