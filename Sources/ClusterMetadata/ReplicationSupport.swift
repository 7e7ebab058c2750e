/// Decides whether a cluster may have partitions with several replicas.
///
/// The first release of dmq had no replication: its brokers ignore followers, so a leader change would lose
/// records. After a rolling upgrade, nodes can be downgraded to that release until the cluster uses a
/// metadata version that it does not know. Until then all partitions keep a single replica.
///
/// Nodes of that release, and upgraded nodes that can still be downgraded, are recognized by their
/// registration: it supports `metadata.version` 30 or later, but not `eligible.leader.replicas.version`. No
/// release of Kafka has this combination.
extension BrokerImage {
    /// Whether a broker's registered features identify it as a release of dmq without replication.
    public static func isWithoutReplication(_ features: [String: ClosedRange<Int16>]) -> Bool {
        guard features[ClusterFeature.eligibleLeaderReplicasVersion.rawValue] == nil,
            let versions = features[MetadataVersion.featureName]
        else { return false }
        return versions.upperBound >= MetadataVersion.lastWithoutReplication.rawValue
    }

    /// The levels of a feature that the broker supports.
    ///
    /// An upgraded broker omits `eligible.leader.replicas.version` from its registration while it can still
    /// be downgraded. Its support for that feature is then inferred from its metadata versions.
    public func levels(of feature: String) -> ClosedRange<Int16> {
        if let levels = features[feature] { return levels }
        let versions = features[MetadataVersion.featureName] ?? 0...0
        return feature == ClusterFeature.eligibleLeaderReplicasVersion.rawValue
            && versions.upperBound > MetadataVersion.lastWithoutReplication.rawValue
            ? ClusterFeature.eligibleLeaderReplicasVersion.levels : 0...0
    }
}

extension MetadataImage {
    /// Whether the metadata version is too new for dmq's first release, which had no replication, so that a
    /// downgrade to that release is no longer possible.
    public var requiresReplication: Bool { metadataVersion > .lastWithoutReplication }

    /// Whether partitions may have several replicas.
    public var copiesPartitions: Bool {
        requiresReplication
            || !brokers.sorted.contains { BrokerImage.isWithoutReplication($0.features) }
    }
}
