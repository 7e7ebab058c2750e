/// The versioned cluster features (KIP-584) that this release knows.
public enum ClusterFeature: String, Hashable, Sendable, CaseIterable {
    /// Determines how Raft voters are identified: by node ID at level 0, and by node ID and directory ID at
    /// level 1 (KIP-853). The level is stored in Raft's control records, not in a metadata record.
    case kraftVersion = "kraft.version"
    /// The version that determines which metadata records and fields are written.
    case metadataVersion = "metadata.version"
    /// The transaction protocol of clients. Level 2 bumps the producer epoch with each transaction (KIP-890).
    case transactionVersion = "transaction.version"
    /// Enables eligible leader replicas (KIP-966): replicas that have left the ISR but have all committed
    /// records, and so may be elected. Needs at least `MetadataVersion.withEligibleLeaders`.
    case eligibleLeaderReplicasVersion = "eligible.leader.replicas.version"
    /// Enables share groups (KIP-932). Kafka needs level 2 for dead letters; dmq has them at level 1 too.
    case shareVersion = "share.version"
    /// Enables streams groups (KIP-1071).
    case streamsVersion = "streams.version"

    /// The levels of the feature that this release supports. Level 0 means disabled.
    public var levels: ClosedRange<Int16> {
        switch self {
        case .kraftVersion: 0...1
        case .metadataVersion: MetadataVersion.oldest.rawValue...MetadataVersion.newest.rawValue
        case .transactionVersion, .shareVersion: 0...2
        case .eligibleLeaderReplicasVersion, .streamsVersion: 0...1
        }
    }

    /// The supported levels by feature name, as a broker of this release advertises them.
    public static let supported = Dictionary(uniqueKeysWithValues: allCases.map { ($0.rawValue, $0.levels) })

    /// The lowest metadata version that a cluster needs to use this feature at `level`; nil if any version
    /// will do. Corresponds to FeatureVersion.dependencies in Kafka.
    public func requiredMetadataVersion(for level: Int16) -> MetadataVersion? {
        self == .eligibleLeaderReplicasVersion && level > 0 ? .withEligibleLeaders : nil
    }
}

/// The feature levels with which a new cluster is created. The choice determines which Kafka releases can
/// later take over the cluster's data, because a broker refuses to start with a level that it does not know.
public enum InitialFeatures: Sendable, CaseIterable {
    /// The default: the levels of `kafka40`, share groups and streams groups.
    case kafka42
    /// Kafka 4.0's levels, with eligible leader replicas and transaction version 2.
    case kafka40
    /// Kafka 3.9's levels. Neither eligible leader replicas nor transaction version 2 is enabled.
    case kafka39

    /// The levels of the enabled features, by feature name.
    public var levels: [String: Int16] {
        switch self {
        case .kafka39: [MetadataVersion.featureName: MetadataVersion.standard.rawValue]
        case .kafka42:
            Self.kafka40.levels.merging([
                ClusterFeature.shareVersion.rawValue: 1, ClusterFeature.streamsVersion.rawValue: 1,
            ]) { $1 }
        case .kafka40:
            [
                MetadataVersion.featureName: MetadataVersion.kafka40.rawValue,
                ClusterFeature.transactionVersion.rawValue: 2,
                ClusterFeature.groupVersionName: 1,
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
