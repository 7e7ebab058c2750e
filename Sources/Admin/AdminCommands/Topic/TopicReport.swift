import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import RecordFormat

/// `dmq topic describe`.
struct TopicReport {
    private let command: ParsedCommand
    private let admin: Admin
    private let client: Client
    private let output: Output
    private let tiers = TierReport()

    init(_ command: ParsedCommand, _ admin: Admin, _ client: Client, _ output: Output) {
        self.command = command
        self.admin = admin
        self.client = client
        self.output = output
    }

    /// - Returns: whether all topics, and all offsets that were asked for, could be shown.
    func run() async throws -> Bool {
        let names = command.arguments.isEmpty ? nil : command.arguments
        let topics = try await admin.describeTopics(names)
        var unavailable = Unavailable()
        let found = topics.values.compactMap { try? $0.get() }
        let ends = try await ends(found, &unavailable)
        let replication = await Replication(admin, found)
        var isClean = true
        for name in names ?? topics.keys.sorted() {
            switch topics[name] {
            case .success(let topic): try await show(topic, ends, replication)
            case .failure(let error):
                Terminal.complain("\(error)")
                isClean = false
            case nil:
                Terminal.complain("topic \(name) is missing in the broker's response")
                isClean = false
            }
        }
        try output.flush()
        unavailable.complain()
        return isClean && unavailable.isEmpty
    }

    private struct Ends {
        var first: [TopicPartition: FoundOffset] = [:]
        var next: [TopicPartition: FoundOffset] = [:]
    }

    /// What the metadata do not say about replicas. Without it the description is still useful.
    private struct Replication {
        let known: [TopicPartition: ReplicationDescription]
        let moves: [TopicPartition: OngoingReassignment]

        init(_ admin: Admin, _ topics: [TopicDescription]) async {
            // Followers of a single replica there are none, and none to move.
            let isReplicated = topics.contains { $0.partitions.contains { $0.replicas.count > 1 } }
            known = isReplicated ? await admin.describeReplication(of: topics) : [:]
            let ongoing = isReplicated ? (try? await admin.listReassignments()) ?? [] : []
            moves = Dictionary(ongoing.map { ($0.partition, $0) }, uniquingKeysWith: { first, _ in first })
        }

        func state(of partition: PartitionDescription, _ topic: String, _ settings: [ConfigEntry])
            -> ReplicaState
        {
            let place = TopicPartition(topic: topic, partition: partition.partition)
            return ReplicaState(
                partition: partition, move: moves[place], replication: known[place],
                configuredMinimum: settings.minimumInSyncReplicas)
        }
    }

    /// The offsets of all partitions at once: a broker that is down delays the output only one time.
    private func ends(_ topics: [TopicDescription], _ unavailable: inout Unavailable) async throws -> Ends? {
        if !command.flag("offsets") { return nil }
        let partitions = topics.flatMap { topic in
            topic.partitions.map { TopicPartition(topic: topic.name, partition: $0.partition) }
        }
        let client = self.client
        async let nexts = client.availableOffsets(partitions, .latest)
        let first = unavailable.separateErrors(try await client.availableOffsets(partitions, .earliest))
        return Ends(first: first, next: unavailable.separateErrors(try await nexts))
    }

    private func show(
        _ topic: TopicDescription, _ ends: Ends?, _ replication: Replication
    ) async throws {
        // Without its settings the description is still useful.
        let all = (try? await admin.describeSettings(of: .topic(topic.name))) ?? []
        let settings = all.filter { $0.source == "DYNAMIC_TOPIC_CONFIG" }
        let states = topic.partitions.map { replication.state(of: $0, topic.name, all) }
        let isTiered = all.contains { $0.name == "remote.storage.enable" && $0.value?.lowercased() == "true" }
        if isTiered { await tiers.load(Admin(client, command)) }
        if command.flag("json") {
            try json(topic, settings, ends, states, isTiered: isTiered)
        } else {
            try text(topic, settings, ends, states)
            if isTiered { try tiers.write(topic, to: output) }
        }
    }

    private func json(
        _ topic: TopicDescription, _ settings: [ConfigEntry], _ ends: Ends?, _ states: [ReplicaState],
        isTiered: Bool
    ) throws {
        try output.json { json in
            json.field("topic", topic.name)
            json.field("id", topic.id.description)
            json.field("internal", topic.isInternal)
            json.object("config") { json in for entry in settings { json.field(entry.name, entry.value) } }
            if isTiered { tiers.write(topic, to: &json) }
            json.array("partitions") { json in
                for (partition, state) in zip(topic.partitions, states) {
                    let place = TopicPartition(topic: topic.name, partition: partition.partition)
                    json.object { json in
                        json.field("partition", partition.partition)
                        json.field("leader", partition.leader)
                        json.field("leaderEpoch", partition.leaderEpoch.rawValue)
                        json.array("replicas") { json in for node in partition.replicas { json.value(node) } }
                        json.array("inSync") { json in
                            for node in partition.inSyncReplicas { json.value(node) }
                        }
                        if let ends {
                            json.field("firstOffset", ends.first[place]?.offset.rawValue)
                            json.field("nextOffset", ends.next[place]?.offset.rawValue)
                        }
                        state.write(&json)
                    }
                }
            }
        }
    }

    private func text(
        _ topic: TopicDescription, _ settings: [ConfigEntry], _ ends: Ends?, _ states: [ReplicaState]
    ) throws {
        try output.line(
            "topic \(topic.name)  id \(topic.id)  \(counted(topic.partitions.count, "partition"))")
        for entry in settings { try output.line("  \(entry.name)=\(entry.value ?? "")") }
        var columns: [(title: String, alignment: TextTable.Alignment)] = [
            ("partition", .right), ("leader", .right), ("epoch", .right), ("replicas", .left),
            ("in sync", .left),
        ]
        if ends != nil { columns += [("first offset", .right), ("next offset", .right)] }
        let isReplicated = topic.partitions.contains { $0.replicas.count > 1 }
        if isReplicated { columns += [("state", .left), ("lag", .left)] }
        var table = TextTable(columns: columns)
        for (partition, state) in zip(topic.partitions, states) {
            let place = TopicPartition(topic: topic.name, partition: partition.partition)
            var cells = [
                "\(partition.partition)", partition.leader.map { "\($0)" } ?? "none",
                "\(partition.leaderEpoch)", list(partition.replicas), list(partition.inSyncReplicas),
            ]
            if let ends {
                cells.append(ends.first[place].map { "\($0.offset)" } ?? "-")
                cells.append(ends.next[place].map { "\($0.offset)" } ?? "-")
            }
            if isReplicated { cells += [state.summary, state.lag] }
            table.append(cells)
        }
        try output.write(Array(table.shown.utf8))
        for state in states {
            if let progress = state.progress {
                try output.line("partition \(state.partition.partition) moves \(progress)")
            }
        }
    }

    private func list(_ nodes: [Int32]) -> String { nodes.map { "\($0)" }.joined(separator: ",") }
}
