public import ClusterRules
public import RecordFormat

/// Demoted brokers, which lead only where no other replica is in a better condition.
extension MetadataImage {
    /// The demotions of all unfenced brokers that have any, by node ID. Includes those whose fault has ended.
    public var demotions: [Int32: [Demotion]] {
        let demoted = brokers.unfenced.filter { !$0.standing.entries.isEmpty }
        return Dictionary(uniqueKeysWithValues: demoted.map { ($0.id, $0.standing.entries.map(\.demotion)) })
    }

    /// The condition of a broker's replica in a log directory.
    /// - Parameter directory: nil or a reserved ID if it is not known.
    public func condition(of brokerID: Int32, in directory: DirectoryID?) -> ReplicaCondition {
        guard brokers.demotedIDs.contains(brokerID), let broker = brokers[brokerID] else { return .healthy }
        guard let directory, !directory.isReserved else {
            return broker.standing.condition(in: broker.directories)
        }
        return broker.standing.condition(in: [directory])
    }

    /// The replicas of a partition that may not join its in-sync replicas, because they would be taken out
    /// again at once.
    /// - Parameter minimum: the topic's `min.insync.replicas`.
    public func barredReplicas(of partition: PartitionImage, minimum: Int) -> [Int32] {
        let inSync = partition.inSyncReplicas
        if inSync.count == partition.replicas.count { return [] }
        return partition.replicas.filter { replica in
            if inSync.contains(replica) { return false }
            let kept = ReplicaCondition.keptInSync(inSync + [replica], minimum: minimum) {
                condition(of: $0, in: partition.directory(of: $0))
            }
            return !kept.contains(replica)
        }
    }
}
