import Base
import ClusterTools
import DMQClient
import RecordFormat

/// The output of `kafka-consumer-groups --describe`.
struct GroupTables {
    private let arguments: ToolArguments
    private let client: Client

    init(_ arguments: ToolArguments, _ client: Client) throws(ToolError) {
        try arguments.forbid("members", with: ["offsets", "state"])
        try arguments.forbid("offsets", with: ["state"])
        if !arguments.texts("state").isEmpty { throw .usage("--state takes a value only with --list") }
        self.arguments = arguments
        self.client = client
    }

    func show(_ ids: [String]) async throws {
        for id in ids {
            let group = try await Admin(client).describeGroup(id)
            switch group.state {
            case "Dead":
                try ConsumerGroupsTool.printError("Consumer group '\(id)' does not exist.")
                continue
            case "Stable": break
            case "Empty": ["", "Consumer group '\(id)' has no active members."].forEach(ToolOutput.warn)
            default: ["", "Warning: Consumer group '\(id)' is rebalancing."].forEach(ToolOutput.warn)
            }
            let lines =
                try await arguments.has("members")
                ? members(group) : arguments.has("state") ? state(group) : offsets(group)
            if !lines.isEmpty { try ToolOutput.lines([""] + lines) }
        }
    }

    private func offsets(_ group: GroupDescription) async throws -> [String] {
        let committed = try await Admin(client).groupOffsets(of: group.id).filter { $0.value.offset >= .zero }
        var owners: [TopicPartition: [String]] = [:]
        for member in group.members {
            for partition in member.partitions ?? [] {
                owners[partition] = [member.id, member.host, member.clientID]
            }
        }
        let partitions = Set(committed.keys).union(owners.keys).inOrder()
        if partitions.isEmpty { return [] }
        let existing = try await ExistingPartitions(partitions, Admin(client)).existing
        let ends = try await client.availableOffsets(existing, .latest)
        let rows = partitions.map { partition -> [String] in
            let offset = committed[partition]?.offset.rawValue
            let end = try? ends[partition]?.get().offset.rawValue
            let lag = offset.flatMap { end?.subtractingSaturated($0) }
            let numbers = [Int64(partition.partition), offset, end, lag].map { $0?.description ?? "-" }
            return [group.id, partition.topic] + numbers + (owners[partition] ?? ["-", "-", "-"])
        }
        return ToolOutput.table(
            [
                ("GROUP", .atLeast(15)), ("TOPIC", .atLeast(15)), ("PARTITION", .fixed(10)),
                ("CURRENT-OFFSET", .fixed(15)), ("LOG-END-OFFSET", .fixed(15)), ("LAG", .fixed(15)),
                ("CONSUMER-ID", .atLeast(15)), ("HOST", .atLeast(15)), ("CLIENT-ID", .fixed(0)),
            ], rows)
    }

    private func members(_ group: GroupDescription) -> [String] {
        let isVerbose = arguments.has("verbose")
        let hasInstances = group.members.contains { $0.instanceID != nil }
        var titles = ["GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID", "#PARTITIONS"]
        if hasInstances { titles.insert("GROUP-INSTANCE-ID", at: 2) }
        let rows = group.members.map { member in
            let partitions = member.partitions ?? []
            var row = [group.id, member.id, member.host, member.clientID, "\(partitions.count)"]
            if hasInstances { row.insert(member.instanceID ?? "", at: 2) }
            return row + [isVerbose ? Self.assignment(partitions) : ""]
        }
        return ToolOutput.table(
            titles.map { ($0, .atLeast(15)) } + [(isVerbose ? "ASSIGNMENT" : "", .fixed(0))], rows)
    }

    private static func assignment(_ partitions: [TopicPartition]) -> String {
        let topics = NameDictionary(grouping: partitions.inOrder(), by: \.topic).map { topic, partitions in
            "\(topic)(\(partitions.map { "\($0.partition)" }.joined(separator: ",")))"
        }
        return topics.isEmpty ? "-" : topics.sorted().joined(separator: ", ")
    }

    private func state(_ group: GroupDescription) async throws -> [String] {
        let broker = try await Admin(client).describeCluster().brokers.first { $0.id == group.coordinator }
        let coordinator = "\(broker.map { "\($0.endpoint)" } ?? "-")  (\(group.coordinator))"
        return ToolOutput.table(
            [
                ("GROUP", .fixed(max(25, coordinator.count))), ("COORDINATOR (ID)", .fixed(25)),
                ("ASSIGNMENT-STRATEGY", .fixed(20)), ("STATE", .fixed(15)), ("#MEMBERS", .fixed(0)),
            ], [[group.id, coordinator, group.assignor, group.state, "\(group.members.count)"]])
    }
}
