internal import KafkaProtocol

// Tells which controllers Kafka still runs in a cluster that dmq has joined (decision 0059).
//
// Each of Kafka's controllers registers whenever it starts. dmq's active controller marks a registration when
// it finds that dmq runs that node now. So the metadata shows both directions of a move.

extension MetadataImage {
    /// The mark. It has the form of a supported feature, which Kafka stores without knowing it.
    private static let replacedMark = "dmq.replaced"

    /// Whether Kafka was the last to run the controller with this node ID.
    public func isKafkaController(_ id: Int32) -> Bool {
        guard let registration = controllers[id] else { return false }
        return !registration.features.contains { $0.name == Self.replacedMark }
    }

    /// The record that notes that dmq runs controller `id` now; nil if there is nothing to note.
    public func replacement(ofKafkaController id: Int32) -> MetadataRecord? {
        guard isKafkaController(id), var record = controllers[id] else { return nil }
        record.features.append(.init(name: Self.replacedMark, minSupportedVersion: 0, maxSupportedVersion: 1))
        return .registerController(record)
    }

    /// Whether a record stores state of one of dmq's own features, which Kafka's snapshots would lose.
    public func needsOwnControllers(_ record: MetadataRecord) -> Bool {
        guard case .configuration(let entry) = record, entry.value != nil,
            ConfigurationResourceType(rawValue: entry.resourceType) == nil
        else { return false }
        // Earlier releases have marked no registration. Their users' leases must outlast the upgrade.
        return entry.resourceType != CoordinationRecord.resourceType || coordination == CoordinationImage()
    }
}

extension ClusterFeature {
    /// Kafka serves the consumer protocol (KIP-848) only at level 1 of this feature; dmq always does.
    public static let groupVersionName = "group.version"

    /// Features of Kafka whose levels change nothing in dmq. New Kafka clusters have them on, and Kafka's
    /// controller refuses a broker that does not name them.
    public static let tolerated: [String: ClosedRange<Int16>] = [groupVersionName: 0...1]
}
