internal import ClusterMetadata
internal import KafkaProtocol
package import RaftController
internal import RecordFormat
package import Settings

/// The internal topics that a broker creates for its services. Metadata responses mark them as internal, and
/// clients can neither write to them nor delete their records.
package enum InternalTopics {
    /// The settings that an internal topic is created with.
    private struct Definition: Sendable {
        let topic: InternalTopic
        let partitionCount: BrokerSetting<Int>
        let replicationFactor: BrokerSetting<Int16>
        let segmentBytes: BrokerSetting<Int>
        let compression: String
        /// Nil, or a value of 0: as for other topics.
        var minimumInSyncReplicas: BrokerSetting<Int>?
        /// False if its coordinators delete old records themselves.
        var isCompacted = true

        /// The feature in a broker's registration whose highest level is the broker's `replicationFactor`.
        var factorFeature: String { "dmq." + replicationFactor.name }
    }

    private static let definitions = [
        Definition(
            topic: .consumerOffsets, partitionCount: BrokerSettings.offsetsPartitions,
            replicationFactor: BrokerSettings.offsetsReplicationFactor,
            segmentBytes: BrokerSettings.offsetsSegmentBytes, compression: "producer"),
        Definition(
            topic: .transactionState, partitionCount: BrokerSettings.transactionPartitions,
            replicationFactor: BrokerSettings.transactionReplicationFactor,
            segmentBytes: BrokerSettings.transactionSegmentBytes, compression: "uncompressed",
            minimumInSyncReplicas: BrokerSettings.transactionMinimumInSync),
        Definition(
            topic: .shareGroupState, partitionCount: BrokerSettings.shareStatePartitions,
            replicationFactor: BrokerSettings.shareStateReplicationFactor,
            segmentBytes: BrokerSettings.shareStateSegmentBytes, compression: "producer",
            minimumInSyncReplicas: BrokerSettings.shareStateMinimumInSync, isCompacted: false),
    ]

    package static func contains(_ name: String) -> Bool {
        // Each produce request asks, and comparing whole names costs far more.
        if name.utf8.first != UInt8(ascii: "_") { return false }
        return definitions.contains { $0.topic.name == name }
    }

    /// Whether the coordinators of a topic rely on its compaction, or delete old records themselves. Nil for
    /// a topic that is not internal.
    static func isCompacted(_ name: String) -> Bool? {
        definitions.first { $0.topic.name == name }?.isCompacted
    }

    /// The definition of a topic that is created automatically; internal topics have settings of their own.
    package static func new(_ name: String, _ core: LaneCore) -> CreateTopics.NewTopic {
        guard let definition = definitions.first(where: { $0.topic.name == name }) else {
            return ordinaryTopic(name, core)
        }
        let settings = core.settings
        var configuration: [String: String?] = [
            "cleanup.policy": "compact", "compression.type": definition.compression,
            "segment.bytes": "\(settings[definition.segmentBytes])",
        ]
        if !definition.isCompacted {
            configuration.merge(["cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"]) {
                $1
            }
        }
        if let minimum = definition.minimumInSyncReplicas, settings[minimum] > 0 {
            configuration["min.insync.replicas"] = "\(settings[minimum])"
        }
        return CreateTopics.NewTopic(
            name: name, partitionCount: Int32(clamping: settings[definition.partitionCount]),
            replicationFactor: initialFactor(settings[definition.replicationFactor], core),
            configuration: configuration)
    }

    /// As in Kafka, the defaults that are set on this broker override those of the controller.
    private static func ordinaryTopic(_ name: String, _ core: LaneCore) -> CreateTopics.NewTopic {
        var topic = CreateTopics.NewTopic(name: name)
        if core.settings.isSet(BrokerSettings.partitionCount) {
            topic.partitionCount = Int32(clamping: core.settings[BrokerSettings.partitionCount])
        }
        let factor = Int16(clamping: core.settings[BrokerSettings.replicationFactor])
        if factor > 0 { topic.replicationFactor = initialFactor(factor, core) }
        return topic
    }

    /// By default three, or one for each broker if there are fewer.
    package static func initialFactor(_ set: Int16, _ core: LaneCore) -> Int16 {
        if set > 0 { return set }
        return Int16(clamping: min(GrowReplicas.usualFactor, max(1, core.metadata.brokers.unfenced.count)))
    }

    /// The replication factors that are set on this broker, as features for its registration. Kafka's
    /// controllers do not need these settings, so a separate controller often lacks them.
    package static func factorFeatures(_ settings: SettingValues) -> [String: ClosedRange<Int16>] {
        var features: [String: ClosedRange<Int16>] = [:]
        for definition in definitions where settings[definition.replicationFactor] > 0 {
            features[definition.factorFeature] = 0...settings[definition.replicationFactor]
        }
        return features
    }

    /// The usual factor, unless every broker has registered a lower one.
    private static func factorOfBrokers(_ definition: Definition, _ image: MetadataImage) -> Int {
        let feature = definition.factorFeature
        let factors: [Int16] = image.brokers.sorted.map { $0.features[feature]?.upperBound ?? .max }
        return min(GrowReplicas.usualFactor, Int(factors.max() ?? .max))
    }

    /// The command that adds replicas as brokers join, with the factors that internal topics grow to.
    static func growReplicas(_ settings: SettingValues, _ image: MetadataImage, joined: Int32?)
        -> GrowReplicas
    {
        var command = GrowReplicas(joined: joined)
        for definition in definitions {
            let factor = Int(settings[definition.replicationFactor])
            command.internalFactors[definition.topic.name] =
                factor > 0 ? factor : factorOfBrokers(definition, image)
        }
        if image.ownsSchemaTopic { command.internalFactors[SchemaTopic.name] = GrowReplicas.usualFactor }
        return command
    }
}
