internal import Base
internal import ClusterMetadata
internal import KafkaProtocol

/// Keeps one value of `min.insync.replicas` for all brokers in the metadata while eligible leader replicas
/// are tracked (KIP-966).
///
/// The controller takes a replica for complete if it left the in-sync replicas when too few remained to
/// commit records. That is wrong if the leader's configuration file has a lower minimum than the
/// controller's, so the files must not count.
enum ClusterMinimum {
    private static let name = ReplicationRules.minimumSetting

    /// What has to follow changes of features: the value of this node's file unless there is one for all
    /// brokers, and the removal of the values of single brokers. Nothing where that is done already.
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
        // The settings come last: if a crash leaves only the first records, the next controller repeats all.
        return PartitionChanges.following(settings, after, policy) + settings
    }

    private static func record(broker: String, _ value: String?) -> MetadataRecord {
        .configuration(
            ConfigRecord(
                resourceType: ConfigurationResourceType.broker.rawValue, resourceName: broker, name: name,
                value: value))
    }

    /// Applies the rule to new settings of a resource. Deleting the value for all brokers sets it back to
    /// that of this node's file.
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
