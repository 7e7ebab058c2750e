/// Whether dynamic settings are stored for all brokers or for one.
public enum BrokerTarget: Sendable {
    case allBrokers, thisBroker
}

extension TopicSettingValues {
    /// Validates the complete settings of a topic, for its creation or as they would be after a change.
    ///
    /// - Parameter broker: the broker's settings, which provide the defaults.
    /// - Returns: the values to store, and warnings about keys that are accepted but ignored.
    /// - Throws: the first key or value that is refused.
    public static func check(
        _ entries: [(key: String, value: String?)], broker: SettingValues
    ) throws(SettingError) -> CheckedSettings {
        let result = try CheckedSettings(checking: entries, .topic)
        if let conflict = conflict(in: result.values, broker) { throw conflict }
        return result
    }

    /// Returns the error for topic settings that are valid individually but contradict each other.
    private static func conflict(in own: [String: String], _ broker: SettingValues) -> SettingError? {
        let values = TopicSettingValues(broker: broker, own: own, replicationFactor: 1)
        if let text = values.tieringConflict { return .conflict(text) }
        let minimum = values[TopicSettings.minimumCompactionLagMilliseconds]
        let maximum = values[TopicSettings.maximumCompactionLagMilliseconds]
        if minimum <= maximum { return nil }
        return .conflict(
            "min.compaction.lag.ms (\(minimum)) is above max.compaction.lag.ms (\(maximum)); lower it")
    }
}

extension SettingValues {
    /// Validates the complete dynamic settings of one broker or of all brokers, as they would be after a
    /// change.
    ///
    /// - Returns: the values to store, and warnings about keys that are accepted but ignored.
    /// - Throws: the first key or value that is refused.
    public func check(
        stored entries: [(key: String, value: String?)], for target: BrokerTarget
    ) throws(SettingError) -> CheckedSettings {
        for entry in entries {
            guard let descriptor = SettingTable.descriptor(entry.key, .broker) else { continue }
            // Neither of these needs the restart that `readOnly` advises.
            if let reason = IdleSettings.reason(descriptor) {
                throw .conflict("\(entry.key) is not applicable: \(reason)")
            }
            if ListenerSetting.dynamicKeys.contains(entry.key) {
                throw .conflict(
                    "\(entry.key) is changed for one listener of one broker;"
                        + " set listener.name.NAME.\(entry.key)")
            }
            // A file may come from Kafka with a class of the user's own, but here it is a typing error.
            if entry.key == BrokerSettings.replicaSelector.name, let name = entry.value,
                ReplicaSelector(className: trimmed(name)) == nil
            {
                throw .invalid(name: entry.key, value: name, expected: ReplicaSelector.form)
            }
            if descriptor.updateMode == .readOnly { throw .readOnly(name: entry.key) }
            if descriptor.updateMode == .perBroker && target == .allBrokers {
                throw .perBrokerOnly(name: entry.key)
            }
        }
        let result = try CheckedSettings(checking: entries, .broker)
        let after = replacing(target == .allBrokers ? .allBrokers : .thisBroker, with: result.values)
        if let conflict = after.values.conflicts().first { throw conflict }
        return result
    }
}

extension CheckedSettings {
    /// Validates each entry individually, without looking for conflicts between entries.
    init(checking entries: [(key: String, value: String?)], _ scope: SettingScope) throws(SettingError) {
        for (name, value) in entries {
            guard let value else {
                if SettingTable.descriptor(name, scope) == nil { throw SettingTable.unknown(name, scope) }
                throw .missingValue(name: name)
            }
            guard values[name] == nil else { throw .givenTwice(name: name) }
            switch try SettingTable.meaning(of: name, value: value, scope) {
            case .ignored(let reason): warnings.append(SettingWarning(name: name, reason: reason))
            case .substituted(let text, let reason):
                values[name] = text
                warnings.append(SettingWarning(.substituted, name: name, reason: reason))
            case .setting(let descriptor):
                try descriptor.check(value)
                values[name] = trimmed(value)
            }
        }
    }
}
