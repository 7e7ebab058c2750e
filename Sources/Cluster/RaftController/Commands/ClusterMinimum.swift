internal import Base
internal import ClusterMetadata
internal import KafkaProtocol

/// Ensures that the metadata hold one cluster-wide `min.insync.replicas` while eligible leader replicas
/// (KIP-966) are enabled.
///
/// A leader commits no records while fewer replicas than this minimum are in sync. The controller relies on
/// that: a replica that drops out at such a time still has all committed records, and may be elected. This is
/// safe only if leader and controller use the same minimum. So the value in the metadata overrides the
/// configuration files of the nodes.
enum ClusterMinimum {
    private static let name = ReplicationRules.minimumSetting

    /// Returns the records that make `min.insync.replicas` the same on all brokers. They remove per-broker
    /// values, and set a missing cluster-wide value to the one configured on this node. Returns no records
    /// unless eligible leader replicas are enabled once `features` is applied.
    static func records(
        following features: [MetadataRecord], _ image: MetadataImage, _ policy: CommandPolicy
    ) -> [MetadataRecord] {
        let after = image.applying(features)
        guard after.tracksEligibleLeaders else { return [] }
        var settings = after.configurations.resources
            .filter { $0.type == .broker && $0 != .allBrokers && after.configurations[$0][name] != nil }
            .map(\.name).sorted().map { record(broker: $0, nil) }
        if after.configurations[.allBrokers][name] == nil {
            settings.append(record(broker: "", String(policy.minimumInSyncReplicas)))
        }
        // Write the partition changes first and the settings last. If a crash interrupts the writing, the
        // settings are still missing, so the next controller repeats the whole step.
        return PartitionChanges.following(settings, after, policy) + settings
    }

    private static func record(broker: String, _ value: String?) -> MetadataRecord {
        .configuration(
            ConfigRecord(
                resourceType: ConfigurationResourceType.broker.rawValue, resourceName: broker, name: name,
                value: value))
    }

    /// Checks new broker settings while eligible leaders are tracked: refuses a per-broker
    /// `min.insync.replicas`, and resets a deleted cluster-wide value to this node's configured one.
    static func enforce(
        in settings: inout [String: String], of resource: ConfigurationResource, _ image: MetadataImage,
        _ policy: CommandPolicy
    ) throws(CommandRefusal) {
        guard resource.type == .broker, image.tracksEligibleLeaders else { return }
        if resource == .allBrokers {
            if settings[name] == nil { settings[name] = String(policy.minimumInSyncReplicas) }
        } else if settings[name] != nil {
            throw CommandRefusal(
                .invalidConfig,
                "with eligible leader replicas \(name) cannot be set for one broker; set it for all brokers "
                    + "or for topics")
        }
    }
}
