import Base
internal import ClusterRules
internal import ClusterTools
@_spi(Commands) import DMQClient
import RecordFormat
internal import Settings

/// `dmq topic alter --replicas`: gives the partitions of topics another number of replicas.
struct ReplicaCount {
    /// The new replicas of each partition that has another number of them.
    private(set) var targets: [TopicPartition: [Int32]] = [:]

    /// - Parameters:
    ///   - names: the topics to change.
    ///   - topics: all topics of the cluster.
    ///   - settled: the replicas after the moves in progress, during which a partition has more.
    ///   - racks: the racks of brokers that accept replicas; empty for a broker without one.
    ///   - leaderRacks: `dmq.leader.rack` by topic.
    init(
        _ count: Int, of names: NameSet, _ topics: [TopicDescription],
        settled: [TopicPartition: [Int32]] = [:],
        racks: [Int32: String], leaderRacks: [String: String] = [:]
    ) {
        var choice = ReplicaChoice(racks, replicas: topics.flatMap(\.partitions).flatMap(\.replicas))
        for topic in topics.sorted(by: { $0.name < $1.name }) where names.contains(topic.name) {
            for partition in topic.partitions {
                let place = TopicPartition(topic: topic.name, partition: partition.partition)
                let replicas = settled[place] ?? partition.replicas
                if replicas.count == count { continue }
                targets[place] = choice.resize(
                    replicas, to: count, leader: partition.leader,
                    inSync: partition.inSyncReplicas.filter { !partition.incompleteReplicas.contains($0) },
                    leaderRack: leaderRacks[topic.name])
            }
        }
    }

    /// Begins to copy or delete replicas.
    /// - Parameter changes: of the topics' settings, which the same command makes afterwards.
    /// - Returns: the topics that could not be changed, with the reason.
    static func change(
        to count: Int, of names: [String], before changes: [(name: String, change: ConfigChange)],
        _ admin: Admin, isDryRun: Bool
    ) async throws -> [String: any Error] {
        let brokers = try await admin.describeCluster().brokers
        let open = Cordon.openRacks(brokers, cordoned: await Cordon.brokers(among: brokers, admin))
        // Another broker may have an old in-sync set, by which the wrong replica would be removed.
        let topics = try await admin.describeTopicsAtController()
        var failures: [String: any Error] = [:]
        for name in names {
            do throws(ClientError) { _ = try topics[name]?.get() } catch { failures[name] = error }
            if topics[name] == nil { failures[name] = CommandFailure("there is no topic \(name)") }
        }
        let found = topics.values.compactMap { try? $0.get() }
        let named = NameSet(names)
        let placement = try await SettledPlacement(
            of: found.filter { named.contains($0.name) }, admin, needsMoves: !isDryRun)
        let settled = Dictionary(uniqueKeysWithValues: placement.partitions.map { ($0.place, $0.target) })
        var leaderRacks = try await admin.leaderRacks(of: names, among: brokers)
        for (setting, change) in changes where setting == TopicSettings.leaderRack.name {
            leaderRacks = [:]
            guard case .set(let rack) = change, !rack.isEmpty else { continue }
            for name in names { leaderRacks[name] = rack }
        }
        let plan = ReplicaCount(
            count, of: named, found, settled: settled, racks: open, leaderRacks: leaderRacks)
        for (partition, replicas) in plan.targets where replicas.count < count {
            failures[partition.topic] = CommandFailure(
                "\(partition.topic) cannot have \(count) replicas: \(open.count) brokers accept replicas")
        }
        if isDryRun { return failures }
        let targets = plan.targets.filter { failures[$0.key.topic] == nil }
        for (partition, error) in try await admin.beginReassignments(targets) {
            failures[partition.topic] = error
        }
        return failures
    }
}
