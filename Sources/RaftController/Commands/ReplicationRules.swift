internal import Base
internal import ClusterMetadata

/// The settings that decide which replicas of a topic count and may lead. The controller reads them from its
/// own metadata, so that every node that becomes controller decides alike.
struct ReplicationRules {
    /// Of one topic.
    struct Topic: Hashable {
        /// `min.insync.replicas`. Partitions with fewer replicas need all of theirs
        /// (`PartitionImage.minimumInSyncReplicas`).
        var minimumInSyncReplicas: Int
        /// `unclean.leader.election.enable`
        var allowsUncleanLeaders: Bool
        /// Whether eligible leaders are written down (KIP-966).
        var tracksEligibleLeaders: Bool
        /// Whether records count as replicated only once they are synced (`dmq.ack.durability`).
        var acknowledgesOnlySynced: Bool
    }

    static let minimumSetting = "min.insync.replicas"
    static let uncleanSetting = "unclean.leader.election.enable"
    private static let durabilitySetting = "dmq.ack.durability"
    /// Settings whose change may change leaders.
    static let names = [minimumSetting, uncleanSetting]

    private let configurations: ConfigurationsImage
    /// What holds for topics without settings of their own.
    private let usual: Topic

    init(_ image: MetadataImage, _ policy: CommandPolicy) {
        configurations = image.configurations
        let stored = configurations[.allBrokers]
        var isSynced = stored[Self.durabilitySetting].map(Self.isSynced) ?? policy.acknowledgesOnlySynced
        var minimum = stored[Self.minimumSetting].flatMap { Int($0) } ?? policy.minimumInSyncReplicas
        // A broker with a lower value of its own commits records earlier: the lowest one is safe for all.
        for broker in image.brokers.sorted {
            let own = configurations[.broker(broker.id)]
            if let value = own[Self.minimumSetting].flatMap({ Int($0) }) { minimum = min(minimum, value) }
            if let value = own[Self.durabilitySetting], !Self.isSynced(value) { isSynced = false }
        }
        usual = Topic(
            minimumInSyncReplicas: minimum,
            allowsUncleanLeaders: stored[Self.uncleanSetting].map(Self.isTrue) ?? policy.allowsUncleanLeaders,
            tracksEligibleLeaders: image.tracksEligibleLeaders, acknowledgesOnlySynced: isSynced)
    }

    subscript(topic: String) -> Topic {
        let own = configurations[.topic(topic)]
        if own.isEmpty { return usual }
        var result = usual
        if let value = own[Self.minimumSetting].flatMap({ Int($0) }) { result.minimumInSyncReplicas = value }
        if let value = own[Self.uncleanSetting] { result.allowsUncleanLeaders = Self.isTrue(value) }
        if let value = own[Self.durabilitySetting] { result.acknowledgesOnlySynced = Self.isSynced(value) }
        return result
    }

    private static func isSynced(_ text: String) -> Bool { text.lowercased() == "synced" }

    private static func isTrue(_ text: String) -> Bool { text.lowercased() == "true" }
}
