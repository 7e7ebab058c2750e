internal import Base
internal import ClusterMetadata
internal import KafkaProtocol

/// Keeps a single cluster-wide `min.insync.replicas` in the metadata while eligible leader replicas are
/// tracked (KIP-966).
///
/// The controller assumes that a replica has all committed records if it left the in-sync replicas when too
/// few remained to commit more. That would be wrong if the leader's configuration file had a lower minimum
/// than the controller's, so the value in the metadata must override the files.
enum ClusterMinimum {
    private static let name = ReplicationRules.minimumSetting

    /// The records to append after the feature changes `features`: they remove per-broker values of
    /// `min.insync.replicas`, and set the cluster-wide value to this node's if it is missing. Empty if
    /// neither is needed, or eligible leaders are not tracked.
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
        // Settings after partition changes: if a crash leaves only a prefix of the records, the settings are
        // still missing, so the next controller repeats the whole step.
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
