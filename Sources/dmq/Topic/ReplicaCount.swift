import Base
import DMQClient
import RecordFormat

/// `dmq topic alter --replicas`: gives the partitions of topics another number of replicas.
struct ReplicaCount {
    /// The new replicas of each partition that has another number of them.
    private(set) var targets: [TopicPartition: [Int32]] = [:]

    /// Partitions in one request.
    private static let batchCount = 1000

    /// - Parameters:
    ///   - names: the topics to change.
    ///   - topics: all topics of the cluster.
    ///   - racks: the racks of brokers that accept replicas; empty for a broker without one.
    init(_ count: Int, of names: NameSet, _ topics: [TopicDescription], racks: [Int32: String]) {
        var choice = ReplicaChoice(racks, replicas: topics.flatMap(\.partitions).flatMap(\.replicas))
        for topic in topics.sorted(by: { $0.name < $1.name }) where names.contains(topic.name) {
            for partition in topic.partitions where partition.replicas.count != count {
                var replicas = partition.replicas
                while replicas.count < count, let new = choice.next(besides: replicas) {
                    replicas.append(new)
                }
                // The leader stays, and before others the replicas that are in sync.
                while replicas.count > count, let last = Self.dispensable(replicas, partition) {
                    replicas.remove(at: last)
                }
                targets[TopicPartition(topic: topic.name, partition: partition.partition)] = replicas
            }
        }
    }

    private static func dispensable(_ replicas: [Int32], _ partition: PartitionDescription) -> Int? {
        replicas.lastIndex { $0 != partition.leader && !partition.inSyncReplicas.contains($0) }
            ?? replicas.lastIndex { $0 != partition.leader }
    }

    /// Begins to copy or delete replicas.
    /// - Returns: the topics that could not be changed, with the reason.
    static func change(
        to count: Int, of names: [String], _ admin: Admin, isDryRun: Bool
    ) async throws -> [String: any Error] {
        let brokers = try await admin.describeCluster().brokers.filter { !$0.isFenced }
        let cordoned = await BrokerCommand.cordoned(brokers.map(\.id), admin)
        let open = brokers.filter { !cordoned.contains($0.id) }
        let topics = try await admin.describeTopics()
        var failures: [String: any Error] = [:]
        for name in names {
            do throws(ClientError) { _ = try topics[name]?.get() } catch { failures[name] = error }
            if topics[name] == nil { failures[name] = CommandFailure("there is no topic \(name)") }
        }
        let plan = ReplicaCount(
            count, of: NameSet(names), topics.values.compactMap { try? $0.get() },
            racks: ReplicaChoice.racks(open))
        for (partition, replicas) in plan.targets where replicas.count < count {
            failures[partition.topic] = CommandFailure(
                "\(partition.topic) cannot have \(count) replicas: \(open.count) brokers accept replicas")
        }
        var rest = plan.targets.filter { failures[$0.key.topic] == nil }[...]
        while !isDryRun, !rest.isEmpty {
            let part = rest.prefix(batchCount)
            rest = rest.dropFirst(batchCount)
            let results = try await admin.reassign(
                Dictionary(uniqueKeysWithValues: part.map { ($0.key, .some($0.value)) }))
            for (partition, result) in results {
                if case .failure(let error) = result { failures[partition.topic] = error }
            }
        }
        return failures
    }
}
