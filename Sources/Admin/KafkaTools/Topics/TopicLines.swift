import DMQClient
import RecordFormat

/// The output of `kafka-topics --describe`.
struct TopicLines {
    /// The options that restrict the output to partitions in trouble.
    enum Condition: String, CaseIterable {
        case underReplicated = "under-replicated-partitions"
        case unavailable = "unavailable-partitions"
        case underMinimum = "under-min-isr-partitions"
        case atMinimum = "at-min-isr-partitions"

        static let options = allCases.map(\.rawValue)

        func holds(for partition: PartitionDescription, replicationFactor: Int, minimum: Int) -> Bool {
            switch self {
            case .underReplicated: partition.inSyncReplicas.count < replicationFactor
            case .unavailable: partition.leader == nil
            case .underMinimum: partition.leader == nil || partition.inSyncReplicas.count < minimum
            case .atMinimum: partition.inSyncReplicas.count == minimum
            }
        }
    }

    private let admin: Admin
    private let conditions: [Condition]
    private let showsOnlyOverrides: Bool

    init(_ arguments: ToolArguments, _ admin: Admin) {
        self.admin = admin
        conditions = Condition.allCases.filter { arguments.has($0.rawValue) }
        showsOnlyOverrides = arguments.has("topics-with-overrides")
    }

    func show(_ topics: [TopicDescription]) async throws {
        var moves: [TopicPartition: OngoingReassignment] = [:]
        do throws(ClientError) {
            for move in try await admin.listReassignments() { moves[move.partition] = move }
        } catch {
            guard error.code == .clusterAuthorizationFailed else { throw error }
        }
        for topic in topics { try await ToolOutput.lines(lines(of: topic, moves)) }
    }

    private func lines(of topic: TopicDescription, _ moves: [TopicPartition: OngoingReassignment])
        async throws -> [String]
    {
        func move(_ partition: PartitionDescription) -> OngoingReassignment? {
            moves[TopicPartition(topic: topic.name, partition: partition.partition)]
        }
        func factor(_ partition: PartitionDescription) -> Int {
            move(partition).map { $0.replicas.count - $0.adding.count } ?? partition.replicas.count
        }
        let settings = try await admin.describeSettings(of: .topic(topic.name))
        let overrides = settings.filter { !$0.isDefault }.map { "\($0.name)=\($0.value ?? "null")" }
        let title =
            "Topic: \(topic.name)\tTopicId: \(topic.id)\tPartitionCount: \(topic.partitions.count)"
            + "\tReplicationFactor: \(topic.partitions.first.map(factor) ?? 0)"
            + "\tConfigs: \(overrides.joined(separator: ","))"
        if showsOnlyOverrides { return overrides.isEmpty ? [] : [title] }
        let minimum = settings.first { $0.name == "min.insync.replicas" }?.value.flatMap { Int($0) } ?? 1
        // Brokers before Kafka 3.8 do not list eligible leaders.
        let candidates = try? await admin.describeLeaderCandidates(of: topic.name)
        let shown = topic.partitions.filter { partition in
            conditions.isEmpty
                || conditions.contains {
                    $0.holds(for: partition, replicationFactor: factor(partition), minimum: minimum)
                }
        }
        return (conditions.isEmpty ? [title] : [])
            + shown.map { "\tTopic: \(topic.name)" + Self.fields($0, move($0), candidates?[$0.partition]) }
    }

    private static func fields(
        _ partition: PartitionDescription, _ move: OngoingReassignment?, _ candidates: LeaderCandidates?
    ) -> String {
        func list(_ brokers: [Int32]?) -> String { brokers?.map { "\($0)" }.joined(separator: ",") ?? "N/A" }
        var text = "\tPartition: \(partition.partition)\tLeader: \(partition.leader?.description ?? "none")"
        text += "\tReplicas: \(list(partition.replicas))\tIsr: \(list(partition.inSyncReplicas))"
        if let move {
            text += "\tAdding Replicas: \(list(move.adding))\tRemoving Replicas: \(list(move.removing))"
        }
        return text + "\tElr: \(list(candidates?.eligibleReplicas))"
            + "\tLastKnownElr: \(list(candidates?.lastKnownEligibleReplicas))"
    }
}
