internal import Base

/// A time in milliseconds that a group with the consumer protocol can override (resource type "group"),
/// within bounds that the broker sets.
public struct GroupSetting: Sendable {
    public let name: String
    private let least: BrokerSetting<Int>
    private let most: BrokerSetting<Int>
    /// The broker setting that applies to groups without an override.
    private let common: BrokerSetting<Int>

    public static let session = GroupSetting(
        name: "consumer.session.timeout.ms",
        least: BrokerSettings.consumerGroupMinimumSessionMilliseconds,
        most: BrokerSettings.consumerGroupMaximumSessionMilliseconds,
        common: BrokerSettings.consumerGroupSessionMilliseconds)
    public static let heartbeat = GroupSetting(
        name: "consumer.heartbeat.interval.ms",
        least: BrokerSettings.consumerGroupMinimumHeartbeatMilliseconds,
        most: BrokerSettings.consumerGroupMaximumHeartbeatMilliseconds,
        common: BrokerSettings.consumerGroupHeartbeatMilliseconds)

    public static let all = [session, heartbeat]

    /// The description for users, taken from the corresponding broker setting.
    public var meaning: String { common.descriptor.meaning }

    /// The value for groups without one of their own.
    public func standard(_ broker: SettingValues) -> Int64 { Int64(broker[common]) }

    /// The group's override, or nil if it has none. Clamped, because the broker's bounds may have changed
    /// since it was set.
    public func value(in own: [String: String], _ broker: SettingValues) -> Int64? {
        guard let number = own[name].flatMap({ Int64(trimmed($0)) }) else { return nil }
        return max(Int64(broker[least]), min(number, Int64(broker[most])))
    }

    private func check(_ text: String, _ broker: SettingValues) throws(SettingError) {
        let (low, high) = (broker[least], broker[most])
        if let number = Int(trimmed(text)), number >= low, number <= high { return }
        throw .invalid(
            name: name, value: text,
            expected: "a whole number of milliseconds from \(low) to \(high), as the broker's "
                + "\(least.descriptor.name) and \(most.descriptor.name) have it")
    }

    /// Validates the complete set of a group's overrides, as it would be after a change.
    ///
    /// - Throws: the first name or value that is refused.
    public static func check(_ entries: [String: String], broker: SettingValues) throws(SettingError) {
        for (name, value) in entries.sorted(by: { $0.key < $1.key }) {
            guard let setting = all.first(where: { $0.name == name }) else {
                throw .unserved(
                    name: name, reason: "a group has \(session.name) and \(heartbeat.name) only")
            }
            try setting.check(value, broker)
        }
        let silence = session.value(in: entries, broker) ?? Int64(broker[session.common])
        let interval = heartbeat.value(in: entries, broker) ?? Int64(broker[heartbeat.common])
        if interval < silence { return }
        throw .conflict(
            "\(heartbeat.name) (\(interval)) is not below \(session.name) (\(silence)); lower it")
    }
}
