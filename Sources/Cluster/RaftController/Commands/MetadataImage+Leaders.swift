public import ClusterMetadata
internal import RecordFormat

extension MetadataImage {
    /// Whether a broker may lead a partition or be in sync: it is active, and the log directory of its
    /// replica is online.
    func canLead(_ brokerID: Int32, _ partition: PartitionImage) -> Bool {
        guard let broker = brokers[brokerID], broker.isActive else { return false }
        return broker.hasDirectory(of: partition)
    }

    /// The replicas whose brokers are fenced or unknown, or whose log directories have failed (KIP-112).
    public func offlineReplicas(of partition: PartitionImage) -> [Int32] {
        partition.replicas.filter { id in
            guard let broker = brokers[id] else { return true }
            return broker.isFenced || !broker.hasDirectory(of: partition)
        }
    }
}

extension BrokerImage {
    /// Whether the log directory of this broker's replica of `partition` is online. True if unknown.
    public func hasDirectory(of partition: PartitionImage) -> Bool {
        let directory = partition.directory(of: id) ?? .unassigned
        // Brokers of old versions register no directories.
        return directory.isUnspecified || directories.isEmpty || directories.contains(directory)
    }
}

extension DirectoryID {
    /// Whether this ID is a placeholder for an unknown directory. Kafka has two: one for new replicas, and
    /// one for replicas from before directories were tracked.
    var isUnspecified: Bool { isReserved && self != .lost }
}
