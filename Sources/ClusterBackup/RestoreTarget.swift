internal import ClusterTools
internal import DMQClient

/// What a restore needs to know of the cluster that it writes to. It is read once, at the start.
struct RestoreTarget {
    static let minimumSetting = "min.insync.replicas"

    let clusterID: String
    /// Brokers that are online; at least 1.
    let brokerCount: Int
    /// The settings of topics that limit timestamps; Kafka before 3.6 has another one.
    let timestampLimits: [String]
    /// The value for topics without their own.
    let minimumInSyncReplicas: String?

    init(_ admin: Admin) async throws {
        let cluster = try await admin.describeCluster()
        let online = cluster.brokers.filter { !$0.isFenced }
        guard let broker = online.first else { throw CommandFailure("the cluster has no broker") }
        let limits = ["message.timestamp.before.max.ms", "message.timestamp.after.max.ms"]
        let brokerLimits = limits.map { "log.\($0)" }
        let known = try await admin.describeSettings(
            of: .broker(broker.id), names: brokerLimits + [Self.minimumSetting])
        let hasLimits = brokerLimits.allSatisfy { name in known.contains { $0.name == name } }
        clusterID = cluster.clusterID
        brokerCount = online.count
        timestampLimits = hasLimits ? limits : ["message.timestamp.difference.max.ms"]
        minimumInSyncReplicas = known.first { $0.name == Self.minimumSetting }?.value
    }
}
