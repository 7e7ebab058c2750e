internal import Base
internal import ClusterTools
@_spi(Commands) public import DMQClient
internal import KafkaProtocol
internal import RecordFormat
internal import Security
internal import Settings

/// A topic that exists.
struct TopicState {
    /// Moves of replicas set and remove these, with the IDs of this cluster's brokers.
    static let throttles = [
        TopicSettings.leaderThrottledReplicas.name, TopicSettings.followerThrottledReplicas.name,
    ]

    let isInternal: Bool
    /// For each partition, the number of replicas after the moves in progress.
    var replicas: [Int]
    /// The topic's own settings.
    var settings: [ConfigEntry] = []

    func value(_ name: String) -> String? { settings.first { $0.name == name }?.value }
}

/// A group that is a queue, or has the name of one in the file.
struct QueueState {
    var isOtherGroup = false
    /// False on Kafka.
    var isSupported = true
    /// The group's own settings.
    var settings: [ConfigEntry] = []
    /// The topics in which it has offsets, in order.
    var topics: [String] = []

    /// A share group without settings was started by its consumers.
    var isQueue: Bool { isSupported && !isOtherGroup && !settings.isEmpty }
    var letterTopic: String? { settings.first { $0.name == GroupSetting.deadLetterTopic.name }?.value }
}

/// What a cluster has of the things that a file can define.
public struct ClusterState {
    private static let topicsPerRequest = 200

    /// The settings that were changed for all brokers.
    var settings: [ConfigEntry] = []
    var topics: NameDictionary<TopicState> = [:]
    /// Whether there is any topic besides the internal ones. Only read for `onlyCreates`.
    var hasTopics = false
    var users: [UserDescription] = []
    var access: [AccessControlEntry] = []
    var hasAuthorizer = true
    var quotas: [QuotaDescription] = []
    var queues: NameDictionary<QueueState> = [:]
    /// The names in `super.users`, which the nodes' own user is among. Only read for deletions; nil if a
    /// broker hides the setting, as Kafka does.
    var superUsers: NameSet?

    /// Reads the whole cluster. A part that cannot be read is an error, and never counts as empty.
    public init(_ admin: Admin) async throws {
        try await readSettings(admin)
        try await readTopics(admin) { _ in true }
        users = try await admin.describeUsers()
        try await readAccess(admin)
        quotas = try await admin.describeQuotas()
        try await readQueues(try await Self.groupsWithSettings(admin), admin)
    }

    /// Reads only what the plan for a file needs, so that a file of topics needs no permission for users.
    public init(for file: ClusterFile, _ options: PlanOptions, _ admin: Admin) async throws {
        let prunes = !options.prefixes.isEmpty
        if !file.settings.isEmpty { try await readSettings(admin) }
        if options.onlyCreates, !file.settings.isEmpty {
            hasTopics = try await admin.describeTopics().keys.contains { !Self.isInternal($0) }
        }
        let definesTopics = !file.topics.isEmpty || !file.queues.isEmpty
        let others = prunes && definesTopics ? try await Self.groupsWithSettings(admin) : []
        try await readQueues(Array(NameSet(file.queues.map(\.name) + others)), admin)
        if definesTopics {
            var named = NameSet(file.topics.map(\.name) + file.queues.flatMap { [$0.topic, $0.letterTopic] })
            named.formUnion(file.unmanagedTopics)
            for topic in queues.values.compactMap(\.letterTopic) { named.insert(topic) }
            try await readTopics(admin) { named.contains($0) || options.prunes($0) }
        }
        let sections = options.onlyCreates ? [] : file.accessSections
        if !file.users.isEmpty || sections.contains(.users) { users = try await admin.describeUsers() }
        if !file.access.isEmpty || sections.contains(.acls) { try await readAccess(admin) }
        if !file.quotas.isEmpty || sections.contains(.quotas) { quotas = try await admin.describeQuotas() }
        let listed = NameSet(file.users.map(\.name))
        if users.contains(where: { !listed.contains($0.name) && options.prunes(user: $0.name) }) {
            superUsers = try await Self.superUsers(admin)
        }
    }

    /// Each broker has the setting from its own file.
    private static func superUsers(_ admin: Admin) async throws -> NameSet? {
        let setting = BrokerSettings.superUsers.name
        var names: NameSet = []
        for broker in try await admin.describeCluster().brokers {
            let entries = try await admin.describeSettings(of: .broker(broker.id), names: [setting])
            guard let entry = entries.first, !entry.isSensitive else { return nil }
            for text in SettingValues.superUserNames(in: entry.value ?? "") {
                if let principal = Principal(text) { names.insert(principal.name) }
            }
        }
        return names
    }

    /// What an export leaves out, each as a sentence.
    public var omissions: [String] {
        queues.filter { $0.value.isQueue }.sorted { $0.key < $1.key }.compactMap { name, queue in
            guard let first = queue.topics.first else { return "queue \(name) is left out: it has no topic" }
            return queue.topics.count > 1 ? "queue \(name) has several topics; the file names \(first)" : nil
        }
    }

    private mutating func readSettings(_ admin: Admin) async throws {
        settings = try await admin.describeSettings(of: .broker(nil))
            .filter { $0.source == "DYNAMIC_DEFAULT_BROKER_CONFIG" }
    }

    private mutating func readAccess(_ admin: Admin) async throws {
        do { access = try await admin.describeAccess() } catch {
            guard error.code == .securityDisabled else { throw error }
            hasAuthorizer = false
        }
    }

    private mutating func readTopics(_ admin: Admin, where isWanted: (String) -> Bool) async throws {
        var found: [TopicDescription] = []
        for (name, result) in try await admin.describeTopics() where isWanted(name) {
            let topic = try result.get()
            found.append(topic)
            topics[name] = TopicState(isInternal: topic.isInternal || Self.isInternal(name), replicas: [])
        }
        for partition in try await SettledPlacement(of: found, admin, needsMoves: false).partitions {
            topics[partition.place.topic]?.replicas.append(partition.target.count)
        }
        let names = topics.filter { !$0.value.isInternal }.keys
        for start in stride(from: 0, to: names.count, by: Self.topicsPerRequest) {
            let part = Array(names[start...].prefix(Self.topicsPerRequest))
            for (name, result) in try await admin.describeSettings(ofTopics: part) {
                if case .failure(let error) = result, error.code == .unknownTopicOrPartition {
                    // It was deleted meanwhile, or the broker that has answered does not know it yet.
                    topics[name] = nil
                    continue
                }
                let entries = try result.get().filter { $0.source == "DYNAMIC_TOPIC_CONFIG" }
                topics[name]?.settings = entries
            }
        }
    }

    /// Brokers create these topics when they need them, with settings on which they rely.
    static func isInternal(_ topic: String) -> Bool {
        InternalTopic(name: topic) != nil || topic == SchemaTopic.name
    }

    /// Also finds a queue whose deletion was interrupted, because its settings go last.
    private static func groupsWithSettings(_ admin: Admin) async throws -> [String] {
        var names: [String] = []
        do throws(ClientError) {
            for case .group(let name) in try await admin.listConfigResources() { names.append(name) }
        } catch {
            // Kafka before 4.1.
            guard case .link(.unsupportedAPI) = error else { throw error }
        }
        return names.filter(isQueueName)
    }

    private mutating func readQueues(_ names: [String], _ admin: Admin) async throws {
        let known = GroupSetting.ofShareGroups.map(\.name)
        for name in names {
            var queue = QueueState()
            let entries = try await admin.describeSettings(of: .group(name), names: known)
            queue.isSupported = entries.contains { $0.name == GroupSetting.deliverAt.name }
            queue.settings = entries.filter { $0.source == "GROUP_CONFIG" }
            if queue.isSupported {
                let group = try await admin.describeGroup(name)
                queue.isOtherGroup = !group.isShareGroup && group.state != "Dead"
            }
            if queue.isSupported, !queue.isOtherGroup {
                queue.topics = NameSet(try await admin.shareGroupOffsets(of: name).keys.map(\.topic)).sorted()
            }
            queues[name] = queue
        }
    }
}
