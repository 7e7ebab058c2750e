import Base
import DMQClient

/// What a cluster says about itself and about the run's first topic.
struct ClusterFacts: Sendable {
    /// These decide what an acknowledgement promises, so they are named even if they have their defaults.
    private static let durabilityNames = ["min.insync.replicas", "flush.messages", "dmq.ack.durability"]

    private(set) var partitionCount = 0
    private(set) var replicaCount = 0
    /// Whether the brokers compress the records themselves.
    private(set) var compresses = false
    /// Whether they remove records that have a later one with their key. If that is unknown, they may.
    private(set) var compacts = false
    private(set) var topic: [Setting] = []
    private(set) var brokers: [Setting] = []

    init() {}

    /// What the client may not ask for is left out.
    init(_ client: Client, _ description: TopicDescription, hasKeys: Bool) async {
        // A compacted topic refuses records without a key.
        compacts = hasKeys
        (partitionCount, replicaCount) = (
            description.partitions.count, description.partitions.first?.replicas.count ?? 0
        )
        topic = [("partitions", "\(partitionCount)"), ("replicas", "\(replicaCount)")]
        let admin = Admin(client).within(milliseconds: 10_000)
        let entries = (try? await admin.describeSettings(of: .topic(description.name))) ?? []
        for entry in entries.sorted(by: { $0.name < $1.name }) where !entry.isSensitive {
            guard let value = entry.value else { continue }
            if entry.name == "compression.type" {
                compresses = !["producer", "uncompressed"].contains(value)
            }
            if entry.name == "cleanup.policy" { compacts = value.contains("compact") }
            if !entry.isDefault || Self.durabilityNames.contains(entry.name) {
                topic.append((entry.name, value == "\(Int64.max)" ? "never" : value))
            }
        }
        if let cluster = try? await admin.describeCluster() {
            brokers = [("brokers", "\(cluster.brokers.count)"), ("cluster", cluster.clusterID)]
        }
    }
}
