public import ClusterMetadata
internal import ClusterRules
internal import RecordFormat

/// Which brokers a topic's rack favours. It favours none that is in any trouble.
extension LeaderRack {
    private func favours(_ id: Int32, in directory: DirectoryID?, _ image: MetadataImage) -> Bool {
        guard contains(id, image), let broker = image.brokers[id] else { return false }
        return broker.isActive && image.condition(of: id, in: directory) == .healthy
            && !image.isCordoned(broker)
    }

    /// The brokers that should lead new partitions.
    func favouredBrokers(_ image: MetadataImage) -> Set<Int32> {
        Set(image.brokers.sorted.filter { favours($0.id, in: $0.defaultDirectory, image) }.map(\.id))
    }

    /// The replicas that should lead rather than others, in their order.
    /// - Parameter inSync: the in-sync replicas, if they are about to change.
    func favouredReplicas(
        of partition: PartitionImage, inSync: [Int32]? = nil, _ image: MetadataImage
    ) -> [Int32] {
        partition.replicas.filter { id in
            favours(id, in: partition.directory(of: id), image) && image.canLead(id, partition)
                && (inSync ?? partition.inSyncReplicas).contains(id)
                && !partition.removingReplicas.contains(id)
                && image.completeness(of: partition).isComplete(id)
        }
    }

    /// The replicas of which one should become the first. Empty if the first is in the rack: it keeps its
    /// place while it is away, so that leaders are spread as before when it returns.
    func candidatesForFirst(of partition: PartitionImage, _ image: MetadataImage) -> [Int32] {
        guard let first = partition.replicas.first, !contains(first, image) else { return [] }
        return favouredReplicas(of: partition, image)
    }

    /// The replica that has to take over because of the rack; nil if the leader is right, or none can.
    public func dueLeader(of partition: PartitionImage, _ image: MetadataImage) -> Int32? {
        guard partition.leader != PartitionImage.noLeader,
            let best = favouredReplicas(of: partition, image).first, best != partition.leader
        else { return nil }
        // Within the rack only the preferred replica takes over, or `BalanceLeaders` might undo the change.
        return best == partition.replicas.first || !contains(partition.leader, image) ? best : nil
    }
}
