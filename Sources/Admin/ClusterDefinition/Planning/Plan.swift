internal import ClusterTools
public import DMQClient
public import Security

/// The changes that make a cluster match a file.
public struct Plan {
    /// A setting that gets a value, or its default.
    public struct SettingChange {
        public let name: String
        /// Nil if it has no value of its own.
        public let old: String?
        public let change: ConfigChange
        var isSecret = false
        /// Nil for a setting that the file does not have.
        public let origin: Origin?

        var text: String {
            guard case .set(let value) = change else {
                return "\(name) \(isSecret ? "(secret)" : old ?? "") -> (default)"
            }
            if isSecret { return "\(name)=(secret)" }
            return old.map { "\(name) \($0) -> \(value)" } ?? "\(name)=\(value)"
        }
    }

    /// Changes of an existing topic.
    public struct TopicChange {
        public let topic: TopicDefinition
        public internal(set) var partitions: (old: Int, new: Int)?
        public internal(set) var replicas: (old: Int, new: Int)?
        public internal(set) var settings: [SettingChange] = []
    }

    /// Changes of a queue's group. Its topics are among the other topics.
    public struct QueueChange {
        public let queue: QueueDefinition
        /// Whether the group is missing, or has no offsets in the topic.
        public let needsStart: Bool
        /// Whether the queue's `retention` applies to its topic.
        public let setsRetention: Bool
        public let settings: [SettingChange]
    }

    /// Changes of a user's credentials.
    public struct UserChange {
        public let name: String
        let isNew: Bool
        public let password: String
        /// To be written in this order.
        public let credentials: [(mechanism: ScramMechanism, iterations: Int)]
        public let removed: [ScramMechanism]
        let reasons: [String]
    }

    /// Changes of an entity's quotas. A new value of nil removes one.
    public struct QuotaChange {
        public let entity: QuotaEntity
        public let values: [(name: String, old: Double?, new: Double?)]
        let action: Action
        public let origin: Origin?
        /// Whether it removes a quota that the file does not name.
        let prunes: Bool
    }

    /// What happens to a thing.
    public enum Action: String {
        case create, change, delete
    }

    /// One change, for the user.
    public struct Line {
        public let action: Action
        public let kind: String
        public let name: String
        public var details: [String] = []

        public var text: String {
            "\(action.rawValue) \(kind) \(name)"
                + (details.isEmpty ? "" : ": " + details.joined(separator: ", "))
        }
    }

    public internal(set) var settings: [SettingChange] = []
    public internal(set) var newTopics: [TopicDefinition] = []
    public internal(set) var topics: [TopicChange] = []
    public internal(set) var queues: [QueueChange] = []
    public internal(set) var users: [UserChange] = []
    public internal(set) var quotas: [QuotaChange] = []
    public internal(set) var newAccess: [AccessControlEntry] = []
    public internal(set) var deletedAccess: [AccessControlEntry] = []
    public internal(set) var deletedUsers: [UserDescription] = []
    public internal(set) var deletedQueues: [String] = []
    public internal(set) var deletedTopics: [String] = []
    /// What is skipped, kept on purpose or cannot be compared, each as a sentence.
    public internal(set) var notes: [String] = []
    /// How the cluster still differs from the file after the changes, each as a sentence.
    public internal(set) var differences: [String] = []
    /// Why the file cannot be applied.
    public internal(set) var problems: [String] = []

    /// Whether the plan removes anything only because the file does not have it.
    public var prunes: Bool {
        !deletedTopics.isEmpty || !deletedQueues.isEmpty || !deletedUsers.isEmpty || !deletedAccess.isEmpty
            || users.contains { !$0.removed.isEmpty } || quotas.contains(where: \.prunes)
            || topics.contains { $0.settings.contains { $0.origin == nil } }
    }

    public var lines: [Line] {
        var lines: [Line] = []
        if !settings.isEmpty {
            lines.append(
                Line(action: .change, kind: "settings", name: "of all brokers", details: settings.map(\.text))
            )
        }
        lines += topicLines
        for change in queues {
            let details = change.needsStart ? ["jobs in topic \(change.queue.topic)"] : []
            lines.append(
                Line(
                    action: change.needsStart ? .create : .change, kind: "queue", name: change.queue.name,
                    details: details
                        + change.settings.filter { !change.needsStart || $0.old != nil }.map(\.text)))
        }
        lines += users.map {
            Line(action: $0.isNew ? .create : .change, kind: "user", name: $0.name, details: $0.reasons)
        }
        for quota in quotas {
            let details = quota.values.map { name, old, new in
                let text = new.map(QuotaText.text) ?? "(none)"
                return old.map { "\(name) \(QuotaText.text($0)) -> \(text)" } ?? "\(name)=\(text)"
            }
            lines.append(
                Line(
                    action: quota.action, kind: "quota", name: QuotaText.name(of: quota.entity),
                    details: details))
        }
        lines += newAccess.map { Line(action: .create, kind: "acl", name: "\($0)") }
        lines += deletedQueues.map { Line(action: .delete, kind: "queue", name: $0) }
        lines += deletedTopics.map { Line(action: .delete, kind: "topic", name: $0) }
        lines += deletedAccess.map { Line(action: .delete, kind: "acl", name: "\($0)") }
        return lines + deletedUsers.map { Line(action: .delete, kind: "user", name: $0.name) }
    }

    private var topicLines: [Line] {
        let created = newTopics.map { topic in
            let layout = [
                topic.partitions.map { counted($0, "partition") },
                topic.replicas.map { counted($0, "replica") },
            ]
            let details = layout.compactMap { $0 } + topic.newTopic.settings.map { "\($0.name)=\($0.value)" }
            return Line(action: .create, kind: "topic", name: topic.name, details: details)
        }
        let changed = topics.map { change in
            let layout = [
                change.partitions.map { "partitions \($0.old) -> \($0.new)" },
                change.replicas.map { "replicas \($0.old) -> \($0.new)" },
            ]
            let details = layout.compactMap { $0 } + change.settings.map(\.text)
            return Line(action: .change, kind: "topic", name: change.topic.name, details: details)
        }
        return created + changed
    }
}

extension [Plan.SettingChange] {
    /// As requests have them.
    public var changes: [(name: String, change: ConfigChange)] { map { ($0.name, $0.change) } }
}
