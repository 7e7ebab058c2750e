import DMQClient
import RecordFormat

/// What a run's first topic has before the run begins.
struct TopicExtent: Sendable {
    /// Those that consumers with fixed partitions divide among themselves.
    private(set) var partitions: [TopicPartition] = []
    /// Where the run's records will begin in a topic that is not its own.
    private(set) var begins: [TopicPartition: Offset] = [:]
    /// Where the partitions end that a run without producers has to read.
    private var ends: [TopicPartition: Offset] = [:]

    init() {}

    init(_ topic: TopicDescription, _ client: Client, _ workload: Workload, _ settings: ClientSettings)
        async throws
    {
        partitions = topic.topicPartitions
        guard workload.namedTopic != nil, workload.reads else { return }
        let isolation = settings.group.fetching.isolation
        let latest = try await client.offsets(partitions, .latest, isolation: isolation).mapValues(\.offset)
        if workload.writes {
            begins = latest
            return
        }
        var starts = try await client.offsets(partitions, .earliest).mapValues(\.offset)
        if let group = workload.namedGroup {
            starts.merge(try await Admin(client).groupOffsets(of: group).mapValues(\.offset)) { max($0, $1) }
        }
        ends = latest.filter { $0.value > starts[$0.key] ?? .zero }
        // With a number of records, the consumers wait for those that the topic does not have yet.
        if workload.recordLimit != nil { return }
        partitions.removeAll { [ends] in ends[$0] == nil }
        guard partitions.isEmpty else { return }
        let rest = workload.namedGroup.map { " after the offsets of group \($0)" } ?? ""
        throw LoadError.cluster("topic \(topic.name) is empty\(rest): produce first")
    }

    /// For each consumer with fixed partitions, or for their group, where its partitions end.
    func ends(of workload: Workload) -> [[TopicPartition: Offset]] {
        guard workload.reading == .assigned else { return [ends] }
        let count = workload.consumersPerSubscription
        return (0..<count).map { place in
            let own = LoadedConsumer.share(of: partitions, place: place, count: count)
            return Dictionary(uniqueKeysWithValues: own.compactMap { key in ends[key].map { (key, $0) } })
        }
    }
}
