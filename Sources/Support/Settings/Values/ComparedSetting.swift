internal import Base

/// A setting that affects data or access, and that brokers therefore compare.
public struct ComparedSetting: Sendable {
    private enum Rule {
        /// The largest number keeps most. Above all others are -2 (as the total retention) and -1 (no limit).
        case largest
        /// Only what every list has is done.
        case intersection
        /// A permission that every broker must give.
        case unanimous
        /// A permission that more than half of the brokers must give. If one broker could withdraw it, a lost
        /// line could make all nodes deny each other.
        case majority
        /// Limits, of which those of every broker apply side by side.
        case union
        /// No value deletes by itself, so each broker uses its own.
        case reportOnly
    }

    private let descriptor: SettingDescriptor
    private let rule: Rule

    /// The defaults for records and offsets that brokers register and compare.
    public static let all: [ComparedSetting] =
        [
            TopicSettings.retentionMilliseconds.descriptor, TopicSettings.retentionBytes.descriptor,
            TopicSettings.localRetentionMilliseconds.descriptor, TopicSettings.localRetentionBytes.descriptor,
            TopicSettings.deleteRetentionMilliseconds.descriptor,
            TopicSettings.minimumCompactionLagMilliseconds.descriptor,
            BrokerSettings.offsetsRetentionMinutes.descriptor,
            BrokerSettings.producerIDExpirationMilliseconds.descriptor,
            BrokerSettings.transactionalIDExpirationMilliseconds.descriptor,
            BrokerSettings.setAsideMilliseconds.descriptor,
            TopicSettings.deleteGraceMilliseconds.descriptor,
        ].map { ComparedSetting(descriptor: $0, rule: .largest) }
        + [ComparedSetting(descriptor: TopicSettings.cleanupPolicy.descriptor, rule: .intersection)]
        + [
            TopicSettings.timestampType.descriptor, TopicSettings.durability.descriptor,
            TopicSettings.minimumInSyncReplicas.descriptor, TopicSettings.uncleanLeaderElection.descriptor,
        ].map { ComparedSetting(descriptor: $0, rule: .reportOnly) }

    /// Decides whether a node may start.
    public static let authorizer = ComparedSetting(
        descriptor: BrokerSettings.authorizer.descriptor, rule: .reportOnly)
    /// Counts only on brokers that have an authorizer.
    public static let allowsEveryone = ComparedSetting(
        descriptor: BrokerSettings.allowsEveryoneWithoutEntries.descriptor, rule: .majority)
    /// The controller enforces the rules of all brokers.
    public static let topicRules = ComparedSetting(
        descriptor: BrokerSettings.topicRules.descriptor, rule: .union)

    /// The settings that restrict clients. Brokers register and compare them too, from release 0.8.0 on.
    public static let guards: [ComparedSetting] = [
        authorizer, allowsEveryone, topicRules,
        ComparedSetting(descriptor: BrokerSettings.deleteTopics.descriptor, rule: .unanimous),
    ]

    /// The name in a broker's settings.
    public var name: String { descriptor.synonyms[0].name }

    /// The name by which the value is read: that of the topic setting, if there is one.
    public var effectiveName: String { descriptor.name }

    /// Whether a change needs a restart.
    public var isReadOnly: Bool { SettingTable.descriptor(name, .broker)?.updateMode == .readOnly }

    /// The value in the first of `layers` that has one, in one spelling and in the unit of `name`.
    public func value(in layers: [[String: String]]) -> String? {
        for texts in layers {
            for synonym in descriptor.synonyms {
                guard let stored = texts[synonym.name],
                    let known = SettingTable.descriptor(synonym.name, .broker),
                    let text = known.text(fromStored: stored) ?? known.keepingText
                else { continue }
                if rule == .intersection { return listParts(text).sorted().joined(separator: ",") }
                return descriptor.type == .boolean ? text.lowercased() : synonym.converted(text)
            }
        }
        return nil
    }

    /// Whether a value stays in force when its line has vanished, because the default would protect less.
    public func outlastsItsLine(_ former: String) -> Bool {
        guard let standard = value(in: [SettingValues().texts(in: .defaults)]) else { return false }
        switch rule {
        case .reportOnly, .majority: return false
        case .union: return former != standard
        case .largest, .intersection, .unanimous: return keepingMost(of: [former, standard]) != standard
        }
    }

    /// The value that keeps all that any of `values` would; nil if each broker uses its own.
    public func keepingMost(of values: [String]) -> String? {
        switch rule {
        case .reportOnly, .union: nil
        case .unanimous: values.allSatisfy { $0 == "true" } ? "true" : "false"
        case .majority: 2 * values.count { $0 == "true" } > values.count ? nil : "false"
        case .largest:
            values.compactMap { Int64($0) }.max { UInt64(bitPattern: $0) < UInt64(bitPattern: $1) }?
                .description
        case .intersection:
            listParts(values.first ?? "").filter { part in values.allSatisfy { listParts($0).contains(part) }
            }
            .joined(separator: ",")
        }
    }
}
