import Base
internal import ClusterTools
internal import CommandSupport
@_spi(Commands) import DMQClient
internal import KafkaProtocol
internal import RecordForm
internal import Settings

/// The partitions and settings that the lines of an import ask for.
struct PartitionNeeds {
    private(set) var highest: (partition: Int32, place: InputPlace)?
    /// The number of partitions of the exported topic. Older exports do not have it.
    private(set) var declaredCount: Int32?
    /// What the exported records need. A slip in a line that is written by hand must not make a huge topic.
    private(set) var exportedCount: Int32 = 0
    /// The retention and cleanup policy of the first exported topic that names any.
    private(set) var settings: [String: String] = [:]

    var isExport: Bool { exportedCount > 0 }

    mutating func add(_ record: IncomingRecord, at place: InputPlace) {
        if settings.isEmpty { settings = record.topicSettings }
        guard let partition = record.partition else { return }
        if partition > highest?.partition ?? -1 { highest = (partition, place) }
        if let count = record.partitionCount { declaredCount = max(declaredCount ?? 0, count) }
        let own = record.isExported ? Int32(clamping: Int(partition) + 1) : 0
        exportedCount = max(exportedCount, own, declaredCount ?? 0)
    }
}

/// The topic of `dmq produce`. If an import creates it, it gets the partitions and the retention of the
/// export.
final class ImportTarget {
    private let options: ProduceOptions
    private let client: Client
    private let producer: Producer
    private var isAskedFor = false
    private var isPrepared = false
    /// Only a topic that this run has created is changed.
    private(set) var isNew = false
    private var partitionCount = 0
    private var hasWarned = false

    private var topic: String { options.topic }
    /// Whether the topic could be neither found nor created.
    var hasFailed: Bool { isAskedFor && !isPrepared }

    init(_ options: ProduceOptions, _ client: Client, _ producer: Producer) {
        self.options = options
        self.client = client
        self.producer = producer
    }

    /// Prepares the topic for the lines that were seen so far.
    /// - Throws: `BadLine` if they do not fit.
    func fit(_ needs: PartitionNeeds) async throws {
        isAskedFor = true
        let keepsPartitions = options.partition == nil && !options.repartitions
        if !isPrepared, needs.isExport { try await create(needs, keepsPartitions: keepsPartitions) }
        guard keepsPartitions, let highest = needs.highest else { return try await prepare() }
        try await prepare()
        if isNew, needs.exportedCount > partitionCount {
            try await addPartitions(upTo: needs.exportedCount)
            try await producer.prepare(topic: topic, partitionCount: Int(needs.exportedCount))
            partitionCount = Int(needs.exportedCount)
        }
        if highest.partition >= partitionCount {
            partitionCount = try await client.topic(topic).partitions.count
        }
        let size = "topic \(topic) has \(counted(partitionCount, "partition"))"
        let wanted = max(Int(needs.exportedCount), Int(highest.partition) + 1)
        let remedy = "run dmq topic alter \(topic) --partitions \(wanted), or use --repartition"
        if highest.partition >= partitionCount {
            throw BadLine(
                place: highest.place,
                reason: "it is for partition \(highest.partition), and \(size); \(remedy)")
        }
        guard let count = needs.declaredCount, count > partitionCount, !exchange(&hasWarned, with: true)
        else { return }
        Terminal.complain(
            "warning: \(size), and the exported one has \(count); a record of another partition "
                + "ends the import; \(remedy)")
    }

    private func addPartitions(upTo count: Int32) async throws {
        let admin = Admin(client)
        try await LostResponse.tolerate(.invalidPartitions) {
            try await admin.createPartitions([topic: count])[topic]?.get()
        } if: {
            try await admin.describeTopicsAtController([topic])[topic]?.get().partitions.count == Int(count)
        }
    }

    /// Creates a missing topic, unless the brokers are known not to do so for producers.
    private func create(_ needs: PartitionNeeds, keepsPartitions: Bool) async throws {
        let admin = Admin(client)
        guard case .failure(let absence) = try await admin.describeTopics([topic])[topic],
            absence.code == .unknownTopicOrPartition
        else { return }
        let names = [BrokerSettings.autoCreateTopics.name, BrokerSettings.partitionCount.name]
        let broker = try? await admin.describeCluster().brokers.first?.id
        let entries = (try? await admin.describeSettings(of: .broker(broker))) ?? []
        let values = names.map { name in entries.first { $0.name == name }?.value ?? "" }
        let count = max(needs.exportedCount, needs.declaredCount ?? Int32(values[1]) ?? 1)
        if values[0].lowercased() == "false" {
            throw CommandFailure(
                "there is no topic \(topic); run dmq topic create \(topic) --partitions \(count)")
        }
        let settings = Self.settings(for: needs, brokerSettings: entries)
        do throws(ClientError) {
            let new = NewTopic(topic, partitions: keepsPartitions ? count : nil, settings: settings)
            _ = try await admin.createTopics([new])[topic]?.get()
            isNew = true
        } catch {
            // `prepare` explains a wrong name.
            guard error.code == .topicAlreadyExists || error.code == .invalidTopicException else {
                throw error
            }
        }
    }

    /// What a new topic needs to keep as much as the exported one. An export leaves out the shipped defaults.
    private static func settings(for needs: PartitionNeeds, brokerSettings: [ConfigEntry])
        -> [(name: String, value: String)]
    {
        func defaults(_ broker: SettingValues) -> (String) -> String? {
            TopicSettingValues(broker: broker, own: [:], replicationFactor: 1).text
        }
        var (texts, shipped): ([String: String], [String: String]) = ([:], [:])
        for entry in brokerSettings { texts[entry.name] = entry.value }
        for name in TopicRetention.settingNames { shipped[name] = defaults(SettingValues())(name) }
        return TopicRetention(shipped).overridden(by: needs.settings)
            .settingsNeeded(under: defaults(SettingValues().replacing(.file, with: texts).values))
    }

    /// Waits for the topic, which a broker may create.
    func prepare() async throws {
        if isPrepared { return }
        do throws(ClientError) {
            try await producer.prepare(topic: topic)
            partitionCount = try await client.topic(topic).partitions.count
            isPrepared = true
        } catch {
            guard error.code == .invalidTopicException, let other = await collidingTopic() else {
                throw error
            }
            throw CommandFailure(
                "topic \(topic) cannot be created, because its name collides with that of topic \(other): "
                    + "metrics cannot tell '.' from '_'; write to \(other), or use another name")
        }
    }

    /// A topic whose name differs only in '.' and '_'.
    private func collidingTopic() async -> String? {
        func plain(_ name: String) -> String { name.replacing(".", with: "_") }
        let names = try? await Admin(client).describeTopics().keys
        return names?.first { plain($0) == plain(topic) && $0 != topic }
    }
}
