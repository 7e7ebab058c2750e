internal import ClusterMetadata
internal import Coordinators
internal import KafkaProtocol
internal import RaftController
internal import Settings

/// Topics that the broker creates for its coordinators.
enum InternalTopics {
    static func contains(_ name: String) -> Bool {
        // Each produce request asks, and comparing whole names costs far more.
        if name.utf8.first != UInt8(ascii: "_") { return false }
        return name == GroupPartition.offsetsTopic || name == GroupPartition.transactionsTopic
    }

    /// The definition of a topic that is created automatically; internal topics have settings of their own.
    static func new(_ name: String, _ core: LaneCore) -> CreateTopics.NewTopic {
        let settings = core.settings
        switch name {
        case GroupPartition.offsetsTopic:
            return CreateTopics.NewTopic(
                name: name, partitionCount: Int32(clamping: settings[BrokerSettings.offsetsPartitions]),
                replicationFactor: factor(settings[BrokerSettings.offsetsReplicationFactor], core),
                configuration: [
                    "cleanup.policy": "compact", "compression.type": "producer",
                    "segment.bytes": "\(settings[BrokerSettings.offsetsSegmentBytes])",
                ])
        case GroupPartition.transactionsTopic:
            var configuration: [String: String?] = [
                "cleanup.policy": "compact", "compression.type": "uncompressed",
                "segment.bytes": "\(settings[BrokerSettings.transactionSegmentBytes])",
            ]
            let minimum = settings[BrokerSettings.transactionMinimumInSync]
            if minimum > 0 { configuration["min.insync.replicas"] = "\(minimum)" }
            return CreateTopics.NewTopic(
                name: name, partitionCount: Int32(clamping: settings[BrokerSettings.transactionPartitions]),
                replicationFactor: factor(settings[BrokerSettings.transactionReplicationFactor], core),
                configuration: configuration)
        default: return CreateTopics.NewTopic(name: name)
        }
    }

    /// By default three, or one for each broker if there are fewer.
    private static func factor(_ set: Int16, _ core: LaneCore) -> Int16 {
        if !BrokerConfiguration.copiesPartitions || !core.metadata.copiesPartitions { return 1 }
        if set > 0 { return set }
        return Int16(clamping: min(3, max(1, core.metadata.brokers.unfenced.count)))
    }
}
