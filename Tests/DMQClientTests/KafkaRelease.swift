import KafkaProtocol
import Testing

/// The newest versions that brokers of four releases of Kafka support; the oldest is 0. Brokers of 2.1, 2.8
/// and 3.0 use ZooKeeper, those of 3.9 KRaft.
enum KafkaRelease: Int, CaseIterable, CustomTestStringConvertible {
    case kafka21, kafka28, kafka30, kafka39

    var testDescription: String { ["2.1", "2.8", "3.0", "3.9"][rawValue] }

    /// -1 stands for an API that the release does not have.
    private static let table: [(APIKey, [Int16])] = [
        (.produce, [7, 9, 9, 11]),
        (.fetch, [10, 12, 12, 17]),
        (.listOffsets, [4, 6, 7, 9]),
        (.metadata, [7, 11, 11, 12]),
        (.offsetCommit, [6, 8, 8, 9]),
        (.offsetFetch, [5, 7, 8, 9]),
        (.findCoordinator, [2, 3, 4, 6]),
        (.joinGroup, [3, 7, 7, 9]),
        (.heartbeat, [2, 4, 4, 4]),
        (.leaveGroup, [2, 4, 4, 5]),
        (.syncGroup, [2, 5, 5, 5]),
        (.describeGroups, [2, 5, 5, 5]),
        (.listGroups, [2, 4, 4, 5]),
        (.apiVersions, [2, 3, 3, 4]),
        (.createTopics, [3, 7, 7, 7]),
        (.deleteTopics, [3, 6, 6, 6]),
        (.deleteRecords, [1, 2, 2, 2]),
        (.initProducerID, [1, 4, 4, 5]),
        (.writeTxnMarkers, [0, 1, 1, 1]),
        (.describeConfigs, [2, 4, 4, 4]),
        (.alterConfigs, [1, 2, 2, 2]),
        (.alterReplicaLogDirs, [1, 2, 2, 2]),
        (.describeLogDirs, [1, 2, 2, 4]),
        (.createPartitions, [1, 3, 3, 3]),
        (.deleteGroups, [1, 2, 2, 2]),
        (.electLeaders, [-1, 2, 2, 2]),
        (.incrementalAlterConfigs, [-1, 1, 1, 1]),
        (.alterPartitionReassignments, [-1, 0, 0, 0]),
        (.listPartitionReassignments, [-1, 0, 0, 0]),
        (.offsetDelete, [-1, 0, 0, 0]),
        (.describeClientQuotas, [-1, 1, 1, 1]),
        (.alterClientQuotas, [-1, 1, 1, 1]),
        (.describeQuorum, [-1, -1, -1, 2]),
        (.updateFeatures, [-1, 0, 0, 1]),
        (.describeCluster, [-1, 0, 0, 1]),
        (.describeProducers, [-1, 0, 0, 0]),
        (.unregisterBroker, [-1, -1, -1, 0]),
        (.describeTransactions, [-1, -1, 0, 0]),
        (.listTransactions, [-1, -1, 0, 1]),
        (.consumerGroupDescribe, [-1, -1, -1, 0]),
        (.addRaftVoter, [-1, -1, -1, 0]),
        (.removeRaftVoter, [-1, -1, -1, 0]),
    ]

    var versions: [APIKey: Int16] {
        Dictionary(uniqueKeysWithValues: Self.table.map { ($0, $1[rawValue]) })
    }
}
