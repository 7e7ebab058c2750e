/// The versioned cluster features (KIP-584) that this release knows.
public enum ClusterFeature: String, Hashable, Sendable, CaseIterable {
    /// Whether voters are identified by node ID (0), or by node ID and directory ID (1; KIP-853). Stored in
    /// Raft's control records, not in a metadata record.
    case kraftVersion = "kraft.version"
    /// The version that determines which metadata records and fields are written.
    case metadataVersion = "metadata.version"
    /// The transaction protocol of clients. Level 2 bumps the producer epoch with each transaction (KIP-890).
    case transactionVersion = "transaction.version"
    /// Whether partitions track eligible leader replicas: replicas outside the ISR that have all committed
    /// records (KIP-966). Needs `MetadataVersion.withEligibleLeaders`.
    case eligibleLeaderReplicasVersion = "eligible.leader.replicas.version"

    /// The levels of the feature that this release supports. Level 0 means disabled.
    public var levels: ClosedRange<Int16> {
        switch self {
        case .kraftVersion: 0...1
        case .metadataVersion: MetadataVersion.oldest.rawValue...MetadataVersion.newest.rawValue
        case .transactionVersion: 0...2
        case .eligibleLeaderReplicasVersion: 0...1
        }
    }

    /// The supported levels by feature name, as a broker of this release advertises them.
    public static let supported = Dictionary(uniqueKeysWithValues: allCases.map { ($0.rawValue, $0.levels) })

    /// The lowest metadata version that `level` requires (Kafka's FeatureVersion.dependencies); nil if it has
    /// no such requirement.
    public func requiredMetadataVersion(for level: Int16) -> MetadataVersion? {
        self == .eligibleLeaderReplicasVersion && level > 0 ? .withEligibleLeaders : nil
    }
}

/// The feature levels of a new cluster. A broker refuses to start if it does not know a feature's level, so
/// these levels determine which releases of Kafka can open the cluster's directories.
public enum InitialFeatures: Sendable, CaseIterable {
    /// The default: Kafka 4.0's levels, with eligible leader replicas and transaction version 2.
    case kafka40
    /// Kafka 3.9's levels, without eligible leader replicas and transaction version 2.
    case kafka39

    /// The levels of the enabled features, by feature name.
    public var levels: [String: Int16] {
        switch self {
        case .kafka39: [MetadataVersion.featureName: MetadataVersion.standard.rawValue]
        case .kafka40:
            [
                MetadataVersion.featureName: MetadataVersion.kafka40.rawValue,
                ClusterFeature.transactionVersion.rawValue: 2,
                ClusterFeature.eligibleLeaderReplicasVersion.rawValue: 1,
            ]
        }
    }
}

extension MetadataImage {
    /// The cluster's current level of a feature; 0 if it is disabled.
    public func level(of feature: ClusterFeature) -> Int16 {
        feature == .metadataVersion ? metadataVersion.rawValue : features[feature.rawValue] ?? 0
    }

    /// Whether the cluster tracks eligible leader replicas, which may be elected although they are not in the
    /// ISR (KIP-966).
    public var tracksEligibleLeaders: Bool {
        metadataVersion >= .withEligibleLeaders && level(of: .eligibleLeaderReplicasVersion) > 0
    }
}
