import LogStorage
import RecordFormat
import Replication

/// A running broker, as `ReplicaChecker` looks at it.
protocol CheckedBroker: AnyObject {
    var id: Int32 { get }
    var store: LogStore { get }
    /// Nil where the broker has no replica.
    func log(of partition: TopicPartition) -> PartitionLog?
    /// Of the lane that owns the partition.
    func replicas(with partition: TopicPartition) -> ReplicaManager
}

extension CheckedBroker {
    var hasFailedDirectory: Bool { store.onlineDirectories.count < store.directories.count }

    /// Nil where the broker does not lead.
    func leader(of partition: TopicPartition) -> LeaderReplica? {
        let replicas = replicas(with: partition)
        return replicas.role(of: partition) == .leader ? try? replicas.leader(of: partition) : nil
    }
}

/// What the controller has decided about a partition.
struct CheckedPartition: Equatable, CustomStringConvertible {
    var replicas: [Int32]
    var inSync: [Int32]
    /// Replicas that may be elected: in sync, or eligible though they are not (KIP-966).
    var candidates: [Int32]
    var leader: Int32
    var durability: AckDurability

    var description: String {
        let eligible = candidates.filter { !inSync.contains($0) }
        return "leader \(leader) of \(replicas), in sync \(inSync), eligible \(eligible)"
    }
}

/// A simulated cluster, as far as `ReplicaChecker` has to know it.
protocol CheckedCluster: AnyObject {
    /// The partitions that are checked; they are known by their places in this list.
    var checkedPartitions: [TopicPartition] { get }
    /// Nil before the partition is created.
    func decision(about index: Int) -> CheckedPartition?
    /// A number that tells the batches of a partition apart.
    func identity(of batch: RecordBatchHeader) -> UInt64
    /// Whether the partition may lose records with keys that newer ones have.
    func isCompacted(_ partition: TopicPartition) -> Bool
    /// Whether the disk of a broker has lost or changed synced bytes. Its logs say nothing then.
    func isDamaged(_ id: Int32) -> Bool
}

extension CheckedCluster {
    func isCompacted(_ partition: TopicPartition) -> Bool { false }
    func isDamaged(_ id: Int32) -> Bool { false }
}
