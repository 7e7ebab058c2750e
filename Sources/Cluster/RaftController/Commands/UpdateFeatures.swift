internal import Base
public import ClusterMetadata
internal import KafkaProtocol

/// Changes the cluster's feature levels (KIP-584, KIP-1022). Either all changes apply or none.
public struct UpdateFeatures: ControllerCommand {
    /// Whether a change is an upgrade or a downgrade. Raw values are those of the protocol.
    public enum Direction: Int8, Hashable, Sendable, CaseIterable {
        case upgrade = 1
        /// A downgrade that must not lose metadata.
        case safeDowngrade = 2
        /// A downgrade that accepts a loss of metadata. dmq treats it like `safeDowngrade`.
        case unsafeDowngrade = 3
    }

    /// The change of one feature.
    public struct Change: Hashable, Sendable {
        public var feature: String
        /// The new level; 0 disables the feature.
        public var level: Int16
        public var direction: Direction

        public init(_ feature: String, level: Int16, direction: Direction = .upgrade) {
            self.feature = feature
            self.level = level
            self.direction = direction
        }
    }

    public var changes: [Change]
    /// If true, the request is only validated and nothing is changed.
    public var validateOnly: Bool

    public init(_ changes: [Change], validateOnly: Bool = false) {
        self.changes = changes
        self.validateOnly = validateOnly
    }

    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Bool> {
        try context.checkCount(changes.count)
        var records: [MetadataRecord] = []
        var named: Set<String> = []
        // Validate features against the metadata.version that applies after this request. One request may
        // both raise that version and enable a feature that requires it.
        let version =
            changes.first { $0.feature == MetadataVersion.featureName }.map { MetadataVersion($0.level) }
            ?? image.metadataVersion
        var raisesKRaftVersion = false
        for change in changes {
            guard named.insert(change.feature).inserted else {
                throw CommandRefusal(
                    .invalidRequest, "feature \(TopicName.quoted(change.feature)) is named more than once")
            }
            guard try changesLevel(change, image, version, context) else { continue }
            if change.feature == ClusterFeature.kraftVersion.rawValue {
                raisesKRaftVersion = true
            } else {
                records.append(
                    .featureLevel(FeatureLevelRecord(name: change.feature, featureLevel: change.level)))
            }
        }
        if validateOnly { return Decision(true) }
        records += ClusterMinimum.records(following: records, image, context.policy)
        var decision = Decision(true, records: records)
        decision.raisesKRaftVersion = raisesKRaftVersion
        return decision
    }

    /// Validates the change of one feature.
    /// - Parameter version: the metadata version after all changes.
    /// - Returns: false if the feature already has the requested level.
    private func changesLevel(
        _ change: Change, _ image: MetadataImage, _ version: MetadataVersion, _ context: DecisionContext
    ) throws(CommandRefusal) -> Bool {
        func refusal(_ reason: String) -> CommandRefusal {
            CommandRefusal(.invalidUpdateVersion, "\(change.feature) cannot be \(change.level): \(reason)")
        }
        func checkDirection(from current: Int16) throws(CommandRefusal) {
            if change.direction == .upgrade, change.level < current {
                throw refusal("it is at \(current), and going back must be asked for as a downgrade")
            }
            if change.direction != .upgrade, change.level > current {
                throw refusal("it is at \(current), which is less: ask for an upgrade")
            }
        }
        if let levels = ClusterFeature.tolerated[change.feature] {
            guard levels.contains(change.level) else {
                throw refusal("it has the levels 0 to \(levels.upperBound)")
            }
            let current = image.features[change.feature] ?? 0
            try checkDirection(from: current)
            return change.level != current
        }
        guard let feature = ClusterFeature(rawValue: change.feature) else {
            throw CommandRefusal(
                .invalidUpdateVersion,
                "there is no feature \(TopicName.quoted(change.feature)), only "
                    + ClusterFeature.allCases.map(\.rawValue).joined(separator: ", "))
        }
        let levels = feature.levels
        guard levels.contains(change.level) else {
            throw refusal("this release has the levels \(levels.lowerBound) to \(levels.upperBound)")
        }
        let current = feature == .kraftVersion ? context.kraftVersion : image.level(of: feature)
        if change.level == current { return false }
        if feature == .kraftVersion {
            if change.level < current { throw refusal("it is at \(current) and cannot go back") }
            try checkDirection(from: current)
            if version >= .standard { return true }
            throw refusal("it needs metadata.version \(MetadataVersion.standard) or later; raise that too")
        }
        if let required = feature.requiredMetadataVersion(for: change.level), version < required {
            throw refusal("it needs metadata.version \(required) or later, which is \(version)")
        }
        for broker in image.brokers.sorted {
            let known = broker.levels(of: change.feature)
            guard known.contains(change.level) else {
                throw refusal(
                    "broker \(broker.id) has only the levels \(known.lowerBound) to \(known.upperBound); "
                        + "upgrade it, or unregister it if it is gone")
            }
        }
        try checkDirection(from: current)
        if feature == .metadataVersion, change.level < current,
            !MetadataVersion(current).isLossless(backTo: MetadataVersion(change.level))
        {
            throw refusal(
                "it is at \(current), and records have fields by now that \(change.level) lacks")
        }
        return true
    }
}
