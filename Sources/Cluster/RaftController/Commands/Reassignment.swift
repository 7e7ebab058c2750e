internal import ClusterMetadata

/// The state of a partition reassignment (KIP-455). New replicas are added first. The replicas to be removed
/// stay until all others are in sync and complete.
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
    init(_ partition: PartitionImage, to target: [Int32], minimumInSync: Int, _ completeness: Completeness) {
        let before = Self.replicasBefore(partition)
        adding = target.filter { !before.contains($0) }
        removing = before.filter { !target.contains($0) }
        // An earlier reassignment may have added replicas that the new target does not include. Drop them at
        // once, unless that would leave too few replicas with all committed records.
        let complete = partition.inSyncReplicas + partition.eligibleLeaders
        let abandoned = complete.filter { !target.contains($0) && !before.contains($0) }
        let needed = PartitionImage.minimumInSyncReplicas(minimumInSync, replicas: before.count, adding: 0)
        if complete.count - abandoned.count < needed { removing += abandoned }
        // While the others are incomplete, even an unfinished copy may be the only one of some records. It
        // stays among the added replicas, so that `min.insync.replicas` does not ask for it.
        let kept = target + removing
        if !kept.allSatisfy(completeness.isComplete),
            !kept.contains(where: { complete.contains($0) && completeness.isComplete($0) })
        {
            let sources = partition.replicas.filter { !kept.contains($0) }
            adding += sources
            removing += sources
        }
        replicas = target + removing
    }

    /// The replicas that a partition had before it was reassigned.
    static func replicasBefore(_ partition: PartitionImage) -> [Int32] {
        partition.replicas.filter { !partition.addingReplicas.contains($0) }
    }

    /// Moves a target replica to the front. The others keep their order.
    mutating func putFirst(_ replica: Int32) { replicas = [replica] + replicas.filter { $0 != replica } }

    /// Whether replicas remain to be added or removed.
    var isUnderWay: Bool { !adding.isEmpty || !removing.isEmpty }

    /// Returns the finished reassignment, without the removed replicas, if all target replicas are in sync.
    /// Otherwise returns it unchanged. No replica is removed while a target replica is incomplete: even a
    /// damaged or lagging one may have the missing records.
    func completed(inSync: [Int32], _ completeness: Completeness) -> Reassignment {
        let staying = replicas.filter { !removing.contains($0) }
        guard isUnderWay, !staying.isEmpty, staying.allSatisfy(inSync.contains) else { return self }
        guard removing.isEmpty || staying.allSatisfy(completeness.mayReplaceOthers) else { return self }
        var result = self
        result.replicas = staying
        result.adding = []
        result.removing = []
        return result
    }
}
