internal import Base
internal import ClusterDefinition
internal import DMQClient
internal import Settings

/// Compares a whole plan with `dmq.broker.partitions.max`. The controller validates each request alone.
enum PartitionCapacity {
    static let setting = BrokerSettings.maximumBrokerPartitions.name

    /// - Parameter newTopicReplicas: the number of replicas of all new topics.
    /// - Returns: nil if the plan fits, or if the brokers show no limit.
    static func problem(of plan: Plan, newTopicReplicas: Int, _ admin: Admin) async throws -> String? {
        let brokers = try await admin.describeCluster(includesFenced: true).brokers
        let online = brokers.filter { !$0.isFenced }.map(\.id)
        var limits = await admin.values(of: setting, atBrokers: online).compactMapValues { Int($0) }
        if let change = plan.settings.first(where: { $0.name == setting }) {
            guard case .set(let text) = change.change, let limit = Int(text) else { return nil }
            limits = limits.mapValues { _ in limit }
        }
        guard let highest = limits.values.max() else { return nil }
        let topics = try await admin.describeTopics().compactMapValues { try? $0.get() }
        var counts: [Int32: Int] = [:]
        for broker in topics.values.flatMap(\.partitions).flatMap(\.replicas) {
            counts[broker, default: 0] += 1
        }
        let room = brokers.reduce(0) { $0 + max(0, (limits[$1.id] ?? highest) - (counts[$1.id] ?? 0)) }
        var needed = newTopicReplicas
        for change in plan.topics {
            guard let old = topics[change.topic.name]?.partitions, let first = old.first else { continue }
            let replicas = change.replicas?.new ?? first.replicas.count
            needed += max(0, (change.partitions?.new ?? old.count) - old.count) * replicas
            if change.replicas != nil { needed += old.reduce(0) { $0 + replicas - $1.replicas.count } }
        }
        guard needed > room else { return nil }
        return "the plan adds \(needed) replicas of partitions, and the brokers have room for \(room); "
            + "add brokers, or raise \(setting)"
    }
}
