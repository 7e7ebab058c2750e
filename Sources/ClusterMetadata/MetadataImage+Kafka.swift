internal import KafkaProtocol

// Tells whether Kafka still controls a cluster that dmq has joined (decision 0059).
//
// Each of Kafka's controllers registers whenever it starts. dmq's active controller marks a registration when
// it finds that Kafka no longer runs that voter. So the metadata shows both directions of a move.

extension MetadataImage {
    /// The mark. It has the form of a supported feature, which Kafka stores without knowing it.
    private static let replacedMark = "dmq.replaced"

    /// The node IDs of the controllers that Kafka runs, in ascending order.
    public var kafkaControllers: [Int32] {
        controllers.values.filter { !$0.features.contains { $0.name == Self.replacedMark } }
            .map(\.controllerID).sorted()
    }

    /// Whether one of Kafka's controllers is active or may become so. Features that need dmq's controller,
    /// or write metadata that Kafka does not know, stay off meanwhile. Too slow for the data path.
    public var hasKafkaControllers: Bool { !kafkaControllers.isEmpty }

    /// The message with which `feature`, such as "leases", is refused; nil if all controllers are dmq's.
    public func refusalUnderKafka(of feature: String) -> String? {
        guard let first = kafkaControllers.first else { return nil }
        return "\(feature) cannot be used until all controllers run dmq; controller \(first) runs Kafka"
    }

    /// The record that notes that Kafka no longer runs controller `id`; nil if there is nothing to note.
    public func replacement(ofKafkaController id: Int32) -> MetadataRecord? {
        guard kafkaControllers.contains(id), var record = controllers[id] else { return nil }
        record.features.append(.init(name: Self.replacedMark, minSupportedVersion: 0, maxSupportedVersion: 1))
        return .registerController(record)
    }
}
