internal import Base
internal import DMQClient
internal import Settings
internal import TextFormats

/// What a plan may do beside creating and changing the things of the file.
public struct PlanOptions {
    /// Things whose names begin so are deleted unless the file has them. The empty prefix selects all.
    public var prefixes: [String] = []
    /// Things that exist are not changed.
    public var onlyCreates = false
    /// Passwords and sensitive settings are set without a comparison.
    public var resetsSecrets = false
    /// The plan is only shown, so it needs no passwords.
    public var isDryRun = false
    /// The user that applies the file; nil if only the brokers know it, as with a certificate or a token.
    public var caller: String?

    public init() {}

    func prunes(_ name: String) -> Bool { prefixes.contains { name.utf8.starts(with: $0.utf8) } }

    /// A user with a certificate is also selected by its common name, which is the name of its `KafkaUser`.
    func prunes(user: String) -> Bool {
        prunes(user) || prunes(String(user.trimmingPrefix(ClusterFile.certificatePrefix)))
    }

    var prunesAll: Bool { prefixes.contains(where: \.isEmpty) }
}

/// Compares a file with a cluster. It sends no requests.
public struct Planner {
    let file: ClusterFile
    let state: ClusterState
    let options: PlanOptions
    let secrets: Secrets
    var plan = Plan()
    /// The topics of the file, and those that its queues need.
    private var wantedTopics: NameDictionary<TopicDefinition> = [:]

    /// Other commands keep state in these settings of topics, so only an explicit `null` removes them.
    private static let keptSettings =
        TopicState.throttles + [
            TopicSettings.isProtected.name, TopicSettings.queueOwner.name,
            TopicSettings.takesDeadLetters.name,
        ]

    /// The plan for a file.
    public static func plan(
        _ file: ClusterFile, _ state: ClusterState, _ secrets: Secrets, _ options: PlanOptions
    )
        -> Plan
    {
        var planner = Planner(file: file, state: state, options: options, secrets: secrets)
        planner.planSettings()
        for topic in file.topics { planner.planTopic(topic, isListed: true) }
        for queue in file.queues { planner.planQueue(queue) }
        planner.planAccess()
        planner.pruneQueues()
        planner.pruneTopics()
        return planner.plan
    }

    private init(file: ClusterFile, state: ClusterState, options: PlanOptions, secrets: Secrets) {
        (self.file, self.state, self.options, self.secrets) = (file, state, options, secrets)
    }

    mutating func refuse(_ origin: Origin, _ text: String) { plan.problems.append("\(origin): \(text)") }

    /// Reports something that the cluster has beside the file's definitions.
    mutating func keep(_ text: String, isDifference: Bool) {
        if isDifference, !options.onlyCreates {
            plan.differences.append(text)
        } else {
            plan.notes.append(text)
        }
    }

    // MARK: Settings

    private mutating func planSettings() {
        plan.settings = changes(file.settings, state.settings, .broker).filter { change in
            let isSet = state.settings.contains { $0.name == change.name }
            let isLeft = options.onlyCreates && (isSet || state.hasTopics && Self.affectsRecords(change))
            if isLeft { plan.notes.append("the setting \(change.name) differs from the file, and stays") }
            return !isLeft
        }
    }

    /// Such a default changes the topics that exist, and may delete their records.
    private static func affectsRecords(_ change: Plan.SettingChange) -> Bool {
        guard case .set(let text) = change.change else { return false }
        return ComparedSetting.all.contains { $0.value(in: [[change.name: text]]) != nil }
    }

    private mutating func changes(_ wanted: [SettingDefinition], _ own: [ConfigEntry], _ scope: SettingScope)
        -> [Plan.SettingChange]
    {
        wanted.compactMap { setting in
            let entry = own.first { $0.name == setting.name }
            var text: String?
            var isSecret = entry?.isSensitive == true
            switch setting.value {
            case .standard: if entry == nil { return nil }
            case .text(let given): text = given
            case .secret(let source):
                (text, isSecret) = (secrets.settings[setting.name], true)
                if text != nil { break }
                if entry != nil, !options.resetsSecrets {
                    plan.notes.append("\(setting.name) is not compared: \(source.absence)")
                } else if options.isDryRun {
                    plan.differences.append("\(setting.name) would be set, but \(source.absence)")
                } else {
                    refuse(setting.origin, "\(setting.name) has no value: \(source.absence)")
                }
                return nil
            }
            if let text, let entry, !entry.isSensitive, Self.isSame(text, entry, scope) { return nil }
            if text != nil, entry?.isSensitive == true, !options.resetsSecrets {
                plan.notes.append("\(setting.name) cannot be compared; --reset-passwords sets it")
                return nil
            }
            let change: ConfigChange = text.map { .set($0) } ?? .delete
            return Plan.SettingChange(
                name: setting.name, old: entry?.value, change: change, isSecret: isSecret,
                origin: setting.origin)
        }
    }

    /// Brokers report a value in their own spelling, such as 0.5 for `.50`.
    private static func isSame(_ text: String, _ entry: ConfigEntry, _ scope: SettingScope) -> Bool {
        let texts = [text, entry.value ?? ""].map { SettingTable.normalized(entry.name, $0, scope) }
        let lists = texts.map { text in
            let parts = text.split(separator: ",").map {
                $0.split(whereSeparator: \.isWhitespace).joined(separator: " ")
            }
            return entry.name.hasSuffix("cleanup.policy") ? parts.sorted() : parts
        }
        switch entry.type {
        case _ where texts[0] == texts[1]: return true
        case "BOOLEAN": return texts[0].lowercased() == texts[1].lowercased()
        case "SHORT", "INT", "LONG": return Int64(texts[0]) != nil && Int64(texts[0]) == Int64(texts[1])
        case "DOUBLE": return Double(texts[0]) != nil && Double(texts[0]) == Double(texts[1])
        case "LIST": return lists[0] == lists[1]
        default: return false
        }
    }

    // MARK: Topics

    /// - Parameter isListed: false for the topic of a queue, whose other settings the file cannot have.
    private mutating func planTopic(_ topic: TopicDefinition, isListed: Bool) {
        wantedTopics[topic.name] = topic
        if state.topics[topic.name]?.isInternal ?? ClusterState.isInternal(topic.name) {
            return plan.notes.append("\(topic.origin): topic \(topic.name) is internal, and is skipped")
        }
        guard let found = state.topics[topic.name] else { return plan.newTopics.append(topic) }
        var change = Plan.TopicChange(topic: topic, settings: changes(topic.settings, found.settings, .topic))
        if let count = topic.partitions, count != found.replicas.count {
            change.partitions = (found.replicas.count, count)
        }
        if let count = topic.replicas, let other = found.replicas.first(where: { $0 != count }) {
            change.replicas = (other, count)
        }
        let others = found.settings.filter { entry in
            isListed && !Self.keptSettings.contains(entry.name)
                && !topic.settings.contains { $0.name == entry.name }
        }.sorted { $0.name < $1.name }
        if options.prunes(topic.name) {
            change.settings += others.map {
                Plan.SettingChange(name: $0.name, old: $0.value, change: .delete, origin: nil)
            }
        } else if !others.isEmpty {
            let names = others.map(\.name).joined(separator: ", ")
            keep(
                "topic \(topic.name) keeps settings that the file does not have: \(names)",
                isDifference: topic.hasAllSettings)
        }
        if change.partitions == nil, change.replicas == nil, change.settings.isEmpty { return }
        if options.onlyCreates {
            return plan.notes.append("topic \(topic.name) differs from the file, and stays")
        }
        if let (old, new) = change.partitions, new < old {
            return refuse(
                topic.origin, "topic \(topic.name) has \(old) partitions, which cannot become \(new)")
        }
        plan.topics.append(change)
    }

    /// If the file has no topics, none is deleted: its section may be lost, or in another file.
    private mutating func pruneTopics() {
        if file.topics.isEmpty { return }
        var used = file.unmanagedTopics
        let deleted = NameSet(plan.deletedQueues)
        for (name, queue) in state.queues where !deleted.contains(name) {
            for topic in queue.topics + [queue.letterTopic ?? ""] { used.insert(topic) }
        }
        plan.deletedTopics = state.topics.filter { name, topic in
            // A topic that was made for a queue goes with it, and only if no other group reads it.
            options.prunes(name) && wantedTopics[name] == nil && !used.contains(name) && !topic.isInternal
                && !name.hasPrefix("__") && topic.value(TopicSettings.queueOwner.name) == nil
        }.keys.sorted()
    }

    // MARK: Queues

    /// The topics come first, then the settings, then the offsets. Each is compared on its own, so a queue
    /// is completed wherever an earlier run has stopped.
    private mutating func planQueue(_ queue: QueueDefinition) {
        let found = state.queues[queue.name] ?? QueueState()
        if !found.isSupported { return refuse(queue.origin, "queues need dmq, and this cluster is Kafka") }
        if found.isOtherGroup {
            return refuse(queue.origin, "\(queue.name) is a consumer group; take another name")
        }
        // An existing queue keeps the values of options that the file does not give.
        let given = queue.groupValues.filter { setting in
            (!found.isQueue || setting.option.map(queue.command.has) == true)
                && !queue.overrides.contains { $0.name == setting.name }
        }
        let wanted = given.map {
            SettingDefinition(name: $0.name, value: .text($0.value), origin: queue.origin)
        }
        let settings = changes(wanted + queue.overrides, found.settings, .topic)
        let keepsTopic = !queue.command.has("topic") && !found.topics.isEmpty
        let needsStart = !keepsTopic && !found.topics.contains(queue.topic)
        if options.onlyCreates, found.isQueue, !found.topics.isEmpty {
            if needsStart || !settings.isEmpty {
                plan.notes.append("queue \(queue.name) differs from the file, and stays")
            }
            return
        }
        if needsStart, let topic = found.topics.first {
            return refuse(
                queue.origin, "queue \(queue.name) has its jobs in topic \(topic), which cannot change")
        }
        let topics = queue.newTopics()
        var setsRetention = false
        if needsStart || found.topics.contains(queue.topic) {
            setsRetention = planTopic(topics[0], of: queue)
        }
        let letters = GroupSetting.deadLetterTopic.name
        if given.contains(where: { $0.name == letters })
            || found.letterTopic == queue.letterTopic
                && !queue.overrides.contains(where: { $0.name == letters })
        {
            _ = planTopic(topics[1], of: queue)
            checkLetterTopic(of: queue)
        }
        if needsStart, state.topics[queue.topic] != nil {
            plan.notes.append("the new queue \(queue.name) takes all records of topic \(queue.topic) as jobs")
        }
        if !needsStart, settings.isEmpty { return }
        plan.queues.append(
            Plan.QueueChange(
                queue: queue, needsStart: needsStart, setsRetention: setsRetention, settings: settings))
    }

    /// A definition under `topics` takes precedence, and a topic that is older than the queue stays as it is.
    /// - Returns: whether the queue's `retention` applies to the topic.
    private mutating func planTopic(_ new: NewTopic, of queue: QueueDefinition) -> Bool {
        if wantedTopics[new.name] != nil { return false }
        var topic = TopicDefinition(name: new.name, origin: queue.origin)
        let found = state.topics[new.name]
        if found == nil || found?.value(TopicSettings.queueOwner.name) == queue.name {
            if found == nil || new.name == queue.topic { topic.partitions = new.partitions.map { Int($0) } }
            topic.replicas = new.replicationFactor.map { Int($0) }
            let retention = queue.command.has("retention") ? TopicSettings.retentionMilliseconds.name : nil
            topic.settings = new.settings.filter { found == nil || $0.name == retention }
                .map { SettingDefinition(name: $0.name, value: .text($0.value), origin: queue.origin) }
        }
        planTopic(topic, isListed: false)
        return !topic.settings.isEmpty
    }

    private mutating func checkLetterTopic(of queue: QueueDefinition) {
        let (topic, flag) = (queue.letterTopic, TopicSettings.takesDeadLetters.name)
        let listed = wantedTopics[topic]?.newTopic.settings.first { $0.name == flag }?.value
        if (listed ?? state.topics[topic]?.value(flag))?.lowercased() == "true" { return }
        refuse(queue.origin, "topic \(topic) takes no dead letters; give it the setting \(flag): true")
    }

    private mutating func pruneQueues() {
        if file.queues.isEmpty { return }
        let listed = NameSet(file.queues.map(\.name))
        plan.deletedQueues = state.queues.filter {
            $0.value.isQueue && options.prunes($0.key) && !listed.contains($0.key)
        }.keys.sorted()
        let deleted = NameSet(plan.deletedQueues)
        for name in (wantedTopics.keys + file.unmanagedTopics).sorted() {
            guard let owner = state.topics[name]?.value(TopicSettings.queueOwner.name),
                deleted.contains(owner)
            else { continue }
            plan.problems.append(
                (wantedTopics[name].map { "\($0.origin): " } ?? "")
                    + "topic \(name) would be deleted with queue \(owner); remove it from the file, or first "
                    + "run dmq queue delete --keep-topics")
        }
    }
}
