internal import Base
public import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat

/// An operation on one setting in IncrementalAlterConfigs. Raw values are those of the protocol (KIP-339).
public enum ConfigurationOperation: Int8, Hashable, Sendable, CaseIterable {
    case set = 0
    case delete = 1
    /// Adds entries to a list setting.
    case append = 2
    /// Removes entries from a list setting.
    case subtract = 3
}

/// The outcome of changing the settings of one resource.
public struct ConfigurationOutcome: Sendable {
    public let resource: ConfigurationResource
    /// The error; nil on success.
    public let refusal: CommandRefusal?
}

/// Changes individual settings of resources (KIP-339). Each resource succeeds or fails independently.
public struct IncrementalAlterConfigurations: ControllerCommand {
    /// The change of one setting.
    public struct Change: Hashable, Sendable {
        public var name: String
        public var operation: ConfigurationOperation
        /// The operation's value; ignored for `delete`.
        public var value: String?

        public init(name: String, operation: ConfigurationOperation, value: String? = nil) {
            self.name = name
            self.operation = operation
            self.value = value
        }
    }

    /// The changes to the settings of one resource.
    public struct ResourceChanges: Hashable, Sendable {
        public var resource: ConfigurationResource
        public var changes: [Change]

        public init(_ resource: ConfigurationResource, _ changes: [Change]) {
            self.resource = resource
            self.changes = changes
        }
    }

    public var resources: [ResourceChanges]
    /// If true, the request is only validated and nothing is changed.
    public var validateOnly: Bool

    public init(_ resources: [ResourceChanges], validateOnly: Bool = false) {
        self.resources = resources
        self.validateOnly = validateOnly
    }

    /// The outcomes are in the order of the resources. A resource that is listed twice gets one error.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<[ConfigurationOutcome]> {
        let plans = resources.map { ($0.resource, $0.changes) }
        return try ConfigurationPlan.decide(plans, image, context, validateOnly) {
            (resource, changes, current) throws(CommandRefusal) in
            try Self.apply(changes, to: current, of: resource, context.policy.rules)
        }
    }

    private static func apply(
        _ changes: [Change], to current: [String: String], of resource: ConfigurationResource,
        _ rules: ConfigurationRules
    ) throws(CommandRefusal) -> [String: String] {
        var settings = current
        // A value that Kafka has stored must not make the change of another setting fail.
        for (name, value) in current { settings[name] = rules.normalized(resource.type, name, value) }
        var named: Set<String> = []
        for change in changes {
            guard named.insert(change.name).inserted else {
                throw CommandRefusal(
                    .invalidRequest, "\(resource): \(change.name) is changed more than once")
            }
            if change.operation == .delete {
                settings[change.name] = nil
                continue
            }
            guard let value = change.value else {
                throw CommandRefusal(.invalidRequest, "\(resource): \(change.name) is given no value")
            }
            if change.operation == .set {
                settings[change.name] = value
                continue
            }
            guard rules.isList(resource.type, change.name) else {
                throw CommandRefusal(
                    .invalidConfig,
                    "\(change.name) is not a list, so append and subtract do not apply; set it")
            }
            let text = settings[change.name] ?? rules.defaultValue(resource.type, change.name) ?? ""
            settings[change.name] = combine(text, change.operation, value)
        }
        return settings
    }

    /// Adds the entries of `value` to the comma-separated list `text`, or removes them from it.
    private static func combine(
        _ text: String, _ operation: ConfigurationOperation, _ value: String
    ) -> String {
        func parts(_ text: String) -> [String] { text.split(separator: ",").map(String.init) }
        // A client can send very long lists, so look entries up in sets to avoid quadratic time.
        let entries = parts(text)
        if operation == .subtract {
            let removed = NameSet(parts(value))
            return entries.filter { !removed.contains($0) }.joined(separator: ",")
        }
        var known = NameSet(entries)
        return (entries + parts(value).filter { known.insert($0).inserted }).joined(separator: ",")
    }
}

/// Replaces all settings of resources: omitted settings revert to their defaults. Each resource succeeds or
/// fails independently.
public struct AlterConfigurations: ControllerCommand {
    /// The new settings of one resource.
    public struct Replacement: Hashable, Sendable {
        public var resource: ConfigurationResource
        /// The complete new settings. A nil value is an error.
        public var settings: [String: String?]

        public init(_ resource: ConfigurationResource, _ settings: [String: String?]) {
            self.resource = resource
            self.settings = settings
        }
    }

    public var resources: [Replacement]
    /// If true, the request is only validated and nothing is changed.
    public var validateOnly: Bool

    public init(_ resources: [Replacement], validateOnly: Bool = false) {
        self.resources = resources
        self.validateOnly = validateOnly
    }

    /// The outcomes are in the order of the resources. A resource that is listed twice gets one error.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<[ConfigurationOutcome]> {
        let plans = resources.map { ($0.resource, $0.settings) }
        return try ConfigurationPlan.decide(plans, image, context, validateOnly) {
            (resource, given, current) throws(CommandRefusal) in
            // A tool that sets one value must not remove those that protect the schemas.
            let isKept = resource == .topic(SchemaTopic.name) && image.ownsSchemaTopic
            let settings = isKept ? given.merging(current.mapValues { $0 }) { new, _ in new } : given
            var result: [String: String] = [:]
            // Only a request that names the protection ends it.
            if TopicProtection.isOn(in: current) { result[TopicProtection.setting] = "true" }
            for (name, value) in settings.sorted(by: { $0.key < $1.key }) {
                guard let value else {
                    throw CommandRefusal(.invalidRequest, "\(resource): \(name) is given no value")
                }
                result[name] = value
            }
            return result
        }
    }
}

/// The validation and record building that AlterConfigs and IncrementalAlterConfigs have in common.
private enum ConfigurationPlan {
    static func decide<Changes>(
        _ plans: [(ConfigurationResource, Changes)], _ image: MetadataImage, _ context: DecisionContext,
        _ validateOnly: Bool,
        _ apply: (ConfigurationResource, Changes, [String: String]) throws(CommandRefusal)
            -> [String: String]
    ) throws(CommandRefusal) -> Decision<[ConfigurationOutcome]> {
        try context.checkCount(plans.count)
        var counts: [ConfigurationResource: Int] = [:]
        for (resource, _) in plans { counts[resource, default: 0] += 1 }
        var records: [MetadataRecord] = []
        var outcomes: [ConfigurationOutcome] = []
        var protection = ProtectionCheck(image, context.policy.rules)
        var topicRules = context.policy.topicRules(image)
        for (resource, changes) in plans {
            guard let count = counts.removeValue(forKey: resource) else { continue }
            do throws(CommandRefusal) {
                if count > 1 {
                    throw CommandRefusal(.invalidRequest, "\(resource) is named \(count) times")
                }
                try checkExists(resource, image, voters: context.voterIDs)
                let current = image.configurations[resource]
                var settings = try apply(resource, changes, current)
                try image.checkMirrored(resource, settings)
                try ClusterMinimum.enforce(in: &settings, of: resource, image, context.policy)
                if let problem = context.policy.rules.problem(resource, settings) {
                    // Kafka has another code for the settings of brokers.
                    throw CommandRefusal(resource.type == .broker ? .invalidRequest : .invalidConfig, problem)
                }
                var new = difference(resource, current, settings)
                new += try TieringRules.records(changing: resource, to: settings, image)
                try context.checkCount(records.count + new.count)
                var nextRules = topicRules
                if resource.type == .topic, let topic = image.topics[resource.name] {
                    try topicRules?.check(TopicShape(topic, image)) { $0.settings = settings }
                } else if resource.type == .broker, topicRules != nil {
                    let before = image.applying(records)
                    let after = before.applying(new)
                    try context.policy.rules.topicRules(before, after)?.checkDefaults(of: before)
                    nextRules = context.policy.topicRules(after)
                }
                try protection.accept(settings, of: resource)
                topicRules = nextRules
                records += new
                outcomes.append(ConfigurationOutcome(resource: resource, refusal: nil))
            } catch {
                outcomes.append(ConfigurationOutcome(resource: resource, refusal: error))
            }
        }
        if validateOnly { return Decision(outcomes) }
        records += PartitionChanges.following(records, image, context.policy)
        return Decision(outcomes, records: records)
    }

    private static func checkExists(
        _ resource: ConfigurationResource, _ image: MetadataImage, voters: [Int32]
    ) throws(CommandRefusal) {
        switch resource.type {
        case .topic where !resource.name.isEmpty:
            if image.topics[visible: resource.name] == nil {
                throw CommandRefusal(
                    .unknownTopicOrPartition, "there is no topic \(TopicName.quoted(resource.name))")
            }
        case .broker:
            if resource.name.isEmpty { return }
            guard let id = Int32(resource.name) else {
                throw CommandRefusal(
                    .invalidRequest, "\(TopicName.quoted(resource.name)) is not a valid broker ID")
            }
            if image.brokers[id] == nil, !voters.contains(id) {
                throw CommandRefusal(.brokerIDNotRegistered, "broker \(id) is not registered")
            }
        case .brokerLogger:
            throw CommandRefusal(
                .invalidRequest, "a log level is changed with an IncrementalAlterConfigs request of its own")
        case .topic, .clientMetrics, .group:
            if resource.name.isEmpty {
                throw CommandRefusal(.invalidRequest, "a \(resource.type) resource needs a name")
            }
        }
    }

    /// Returns a record for each setting that differs between `old` and `new`.
    private static func difference(
        _ resource: ConfigurationResource, _ old: [String: String], _ new: [String: String]
    ) -> [MetadataRecord] {
        Set(old.keys).union(new.keys).sorted().filter { old[$0] != new[$0] }.map { name in
            .configuration(
                ConfigRecord(
                    resourceType: resource.type.rawValue, resourceName: resource.name, name: name,
                    value: new[name]))
        }
    }
}
