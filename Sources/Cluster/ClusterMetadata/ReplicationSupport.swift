/// Detects brokers that cannot replicate, to decide whether partitions may have several replicas.
///
/// The first release of dmq had no replication. Its brokers ignore followers, so a leader change would lose
/// records. All partitions therefore keep a single replica while any broker runs that release or could still
/// be downgraded to it. A downgrade is possible until the cluster moves to a metadata version that the first
/// release does not know.
///
/// Such a broker is recognized by the features in its registration: it supports `metadata.version` 30 or
/// later, but not `eligible.leader.replicas.version`. No release of Kafka has this combination.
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
    /// Brokers omit `eligible.leader.replicas.version` from their registration while the cluster can still go
    /// back to dmq's first release. Support for that feature is therefore inferred: every broker that knows a
    /// newer metadata version than that release has it.
    public func levels(of feature: String) -> ClosedRange<Int16> {
        if let levels = features[feature] { return levels }
        let versions = features[MetadataVersion.featureName] ?? 0...0
        return feature == ClusterFeature.eligibleLeaderReplicasVersion.rawValue
            && versions.upperBound > MetadataVersion.lastWithoutReplication.rawValue
            ? ClusterFeature.eligibleLeaderReplicasVersion.levels : 0...0
    }
}

extension MetadataImage {
    /// Whether the cluster's metadata version rules out a downgrade to dmq's first release, which had no
    /// replication. If so, every broker is certain to support replication.
    public var requiresReplication: Bool { metadataVersion > .lastWithoutReplication }

    /// Whether partitions may have several replicas.
    public var copiesPartitions: Bool {
        requiresReplication
            || !brokers.sorted.contains { BrokerImage.isWithoutReplication($0.features) }
    }
}
