import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import KafkaProtocol
import RecordFormat
internal import TextFormats

/// The records that go with a topic. They are counted by their offsets, so transaction markers and the gaps
/// of compaction count too. A failure to count never stops the deletion.
struct RecordCount {
    private var served: Int64 = 0
    /// The partitions without a leader, or whose leader does not tell.
    private var uncountedPartitions: Int
    /// Lost records that `dmq set-aside restore` could still bring back.
    private var setAside: Int64 = 0

    private init(uncountedPartitions: Int) { self.uncountedPartitions = uncountedPartitions }

    /// Missing topics are left out.
    static func ofTopics(_ names: [String], _ admin: Admin, _ command: ParsedCommand) async -> [String:
        RecordCount]
    {
        let described = (try? await admin.counting(for: command).describeTopics(names)) ?? [:]
        let leaders = described.compactMapValues { try? $0.get().partitions.map { $0.leader ?? -1 } }
        return await ofTopics(leaders: leaders, admin, command)
    }

    /// - Parameter leaders: for each topic, those of its partitions; negative for none.
    static func ofTopics(leaders: [String: [Int32]], _ admin: Admin, _ command: ParsedCommand) async
        -> [String: RecordCount]
    {
        var asked: [Int32: [TopicPartition]] = [:]
        for (name, ids) in leaders {
            for (number, id) in ids.enumerated() where id >= 0 {
                asked[id, default: []].append(TopicPartition(topic: name, partition: Int32(number)))
            }
        }
        let previews = await admin.counting(for: command).previewRemovals(asked)
        var counts = leaders.mapValues { RecordCount(uncountedPartitions: $0.count) }
        for (partition, preview) in previews.values.joined() {
            counts[partition.topic]?.served += preview.offsets.upperBound - preview.offsets.lowerBound
            counts[partition.topic]?.uncountedPartitions -= 1
        }
        if previews.values.allSatisfy(\.isEmpty) { return counts }
        for (partition, count) in await losses(admin.counting(for: command)) {
            counts[partition.topic]?.setAside += count
        }
        return counts
    }

    /// The lost records that are set aside. Replicas mostly have the same ones, so the broker with the most
    /// counts.
    /// - Parameter isCounted: chooses among the folders of losses.
    static func losses(_ admin: Admin, where isCounted: (SetAsideFolder) -> Bool = { _ in true }) async
        -> [TopicPartition: Int64]
    {
        var most: [TopicPartition: Int64] = [:]
        let brokers = (try? await admin.describeCluster().brokers.map(\.id)) ?? []
        let answers = await admin.askEach(brokers) { (admin, broker) throws(ClientError) in
            try await SetAsideFolder.all(of: broker, admin)
        }
        for case (_, .success(let folders)) in answers {
            var own: [TopicPartition: Int64] = [:]
            for folder in folders where folder.entry.isLoss && isCounted(folder) {
                own[folder.partition, default: 0] += max(folder.entry.recordCount, 0)
            }
            most.merge(own, uniquingKeysWith: max)
        }
        return most
    }

    /// Follows "deleted": ` with 60 records`.
    var text: String {
        var parts = [counted(served, "record")]
        if uncountedPartitions > 0 {
            let rest = "the uncounted records of \(counted(uncountedPartitions, "partition"))"
            parts = served > 0 ? parts + [rest] : [rest]
        }
        if setAside > 0 { parts.append(counted(setAside, "set-aside record")) }
        return " with " + parts.joined(separator: " and ")
    }

    func write(to json: inout JSONText) {
        json.field("records", served)
        json.field("uncountedPartitions", uncountedPartitions)
        json.field("setAsideRecords", setAside)
    }
}

extension Admin {
    /// For one step of counting. A silent broker must leave most of the time to the change itself.
    func counting(for command: ParsedCommand) -> Admin {
        within(milliseconds: min(command.duration("timeout").wholeMilliseconds / 8 + 1, 4_000))
    }
}
