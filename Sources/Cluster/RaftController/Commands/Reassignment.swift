internal import ClusterMetadata

/// The state of a partition reassignment (KIP-455). New replicas are added first. The replicas to be removed
/// stay until all others are in sync.
struct Reassignment: Equatable {
    /// The target replicas in their order, followed by the replicas to be removed.
    private(set) var replicas: [Int32]
    private(set) var adding: [Int32]
    private(set) var removing: [Int32]

    /// The partition's current reassignment. If it has none, `adding` and `removing` are empty.
    init(of partition: PartitionImage) {
        replicas = partition.replicas
        adding = partition.addingReplicas
        removing = partition.removingReplicas
    }

    /// A reassignment of `partition` to `target`, which replaces any reassignment in progress.
    ///
    /// - Parameter minimumInSync: `min.insync.replicas`.
    init(_ partition: PartitionImage, to target: [Int32], minimumInSync: Int) {
        let before = Self.replicasBefore(partition)
        adding = target.filter { !before.contains($0) }
        removing = before.filter { !target.contains($0) }
        // An earlier reassignment may have added replicas that the new target does not include. Drop them at
        // once, unless that would leave too few replicas with all committed records.
        let complete = partition.inSyncReplicas + partition.eligibleLeaders
        let abandoned = complete.filter { !target.contains($0) && !before.contains($0) }
        let needed = PartitionImage.minimumInSyncReplicas(minimumInSync, replicas: before.count, adding: 0)
        if complete.count - abandoned.count < needed { removing += abandoned }
        replicas = target + removing
    }

    /// The replicas that a partition had before it was reassigned.
    static func replicasBefore(_ partition: PartitionImage) -> [Int32] {
        partition.replicas.filter { !partition.addingReplicas.contains($0) }
    }

    /// Whether replicas remain to be added or removed.
    var isUnderWay: Bool { !adding.isEmpty || !removing.isEmpty }

    /// Returns the finished reassignment, without the removed replicas, if all target replicas are in sync.
    /// Otherwise returns it unchanged.
    func completed(inSync: [Int32]) -> Reassignment {
        let staying = replicas.filter { !removing.contains($0) }
        guard isUnderWay, !staying.isEmpty, staying.allSatisfy(inSync.contains) else { return self }
        var result = self
        result.replicas = staying
        result.adding = []
        result.removing = []
        return result
    }
}
