extension BrokerImage {
    /// The levels of a feature that the broker supports.
    ///
    /// In a cluster that release 0.1.0 has created, registrations stored by releases up to 0.7.0 may omit
    /// `eligible.leader.replicas.version`. Every broker that knows a newer metadata version than 0.1.0
    /// supports that feature.
    public func levels(of feature: String) -> ClosedRange<Int16> {
        if let levels = features[feature] { return levels }
        let versions = features[MetadataVersion.featureName] ?? 0...0
        return feature == ClusterFeature.eligibleLeaderReplicasVersion.rawValue
            && versions.upperBound > MetadataVersion.lastWithoutReplication.rawValue
            ? ClusterFeature.eligibleLeaderReplicasVersion.levels : 0...0
    }
}
