/// What the nodes of a cluster agree on by levels (KIP-584): features that this release knows.
public enum ClusterFeature: String, Hashable, Sendable, CaseIterable {
    /// How the quorum names its voters: by number, or by number and disk (KIP-853). Kept by the quorum
    /// itself, not as a record of the metadata.
    case kraftVersion = "kraft.version"
    /// How the metadata is written.
    case metadataVersion = "metadata.version"
    /// Which protocol clients use for transactions: 2 has an epoch of its own for each (KIP-890).
    case transactionVersion = "transaction.version"
    /// Whether partitions know which replicas have all committed records though they are not in sync
    /// (KIP-966). Needs `MetadataVersion.withEligibleLeaders`.
    case eligibleLeaderReplicasVersion = "eligible.leader.replicas.version"

    /// The levels that there are; 0 stands for off.
    public var levels: ClosedRange<Int16> {
        switch self {
        case .kraftVersion: 0...1
        case .metadataVersion: MetadataVersion.oldest.rawValue...MetadataVersion.newest.rawValue
        case .transactionVersion: 0...2
        case .eligibleLeaderReplicasVersion: 0...1
        }
    }

    /// What a broker of this release says of itself.
    public static let supported = Dictionary(uniqueKeysWithValues: allCases.map { ($0.rawValue, $0.levels) })

    /// The metadata version that a level depends on (`FeatureVersion.dependencies`); nil: any will do.
    public func requiredMetadataVersion(for level: Int16) -> MetadataVersion? {
        self == .eligibleLeaderReplicasVersion && level > 0 ? .withEligibleLeaders : nil
    }
}

/// The feature levels that a new cluster begins with. A broker refuses to start when it does not know the
/// level of a feature, so they decide which releases of Kafka can open the cluster's directories.
public enum InitialFeatures: Sendable, CaseIterable {
    /// The default: eligible leader replicas, and an epoch for each transaction.
    case kafka40
    /// Neither of them.
    case kafka39

    /// By the names of the features that are on.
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
    /// The level that a feature is at; 0 where it is off.
    public func level(of feature: ClusterFeature) -> Int16 {
        feature == .metadataVersion ? metadataVersion.rawValue : features[feature.rawValue] ?? 0
    }

    /// Whether changes of partitions say which replicas may lead though they are not in sync (KIP-966).
    public var tracksEligibleLeaders: Bool {
        metadataVersion >= .withEligibleLeaders && level(of: .eligibleLeaderReplicasVersion) > 0
    }
}
