internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import Mirror
internal import RaftController
internal import RecordFormat
internal import Schemas

/// Creates `_schemas` for the first change.
enum SchemaTopicCreation {
    /// These do not follow the broker's defaults, which may trade safety for speed.
    private static let settings: [String: String] = [
        "cleanup.policy": "compact", "dmq.ack.durability": "synced",
        "compression.type": "producer", "max.message.bytes": "\(16 << 20)", "segment.bytes": "\(64 << 20)",
    ]

    /// - Parameter done: gets nil if the topic exists now, also if another node has created it.
    static func run(on broker: BrokerLane, done: @escaping (CommandRefusal?) -> Void) {
        nonisolated(unsafe) let done = done
        let topic = CreateTopics.NewTopic(
            name: SchemaTopic.name, partitionCount: 1,
            replicationFactor: InternalTopics.initialFactor(-1, broker.core),
            configuration: settings.merging(SchemaTopic.ownSettings) { $1 })
        broker.controller.send(CreateTopics(topics: [topic]), on: broker.core.lane) { result in
            done(CreateTopics.refusal(in: result))
        }
    }
}

extension RegistrySite {
    init(_ core: LaneCore) {
        self.init(clusterID: core.clusterID, readOnlyReason: Self.readOnlyReason(core.metadata))
    }

    private static func readOnlyReason(_ metadata: MetadataImage) -> String? {
        let name = SchemaTopic.name
        guard let topic = metadata.topics[name] else {
            return metadata.mirrors.reserves(name)
                ? "A mirror copies \(name) to this cluster. Register at its source, or exclude the topic."
                : nil
        }
        if metadata.mirrors.isReadOnly(topic.id) {
            return
                "The registry is read-only, because \(name) is mirrored. "
                + "Register at the source, or promote the mirror."
        }
        if metadata.ownsSchemaTopic { return nil }
        return
            "The registry is read-only, because another registry may write \(name). Stop that one, and run "
            + "dmq schema take-over. If a restore was interrupted, run it again instead."
    }
}
