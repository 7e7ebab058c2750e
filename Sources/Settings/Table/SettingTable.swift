internal import Base
internal import TextFormats

/// All settings by their names.
public enum SettingTable {
    /// What dmq does with a key.
    enum Meaning {
        case setting(SettingDescriptor)
        /// A setting of Kafka's without effect in dmq.
        case ignored(reason: String)
    }

    /// The longest name for which the nearest known one is looked for.
    static let maximumNameByteCount = 200

    public static let topicSettings = TopicSettings.all
    public static let brokerSettings = BrokerSettings.families.flatMap(\.settings)

    private static let topicByName = byName(topicSettings)
    private static let brokerByName = byName(brokerSettings)

    private static func byName(_ settings: [SettingDescriptor]) -> [String: SettingDescriptor] {
        var result: [String: SettingDescriptor] = [:]
        for setting in settings {
            invariant(result[setting.name] == nil, "\(setting.name) is in the table twice")
            result[setting.name] = setting
        }
        return result
    }

    /// Nil for names that are no setting of this scope.
    public static func descriptor(_ name: String, _ scope: SettingScope) -> SettingDescriptor? {
        switch scope {
        case .broker: brokerByName[name] ?? ListenerSetting.descriptor(name)
        case .topic: topicByName[name]
        }
    }

    /// - Parameters:
    ///   - value: some keys are accepted with some values only.
    ///   - inFile: whether the key is in a broker's file, where fewer keys are errors.
    /// - Throws: `unknown`, `misplaced` or `unserved`.
    static func meaning(
        of name: String, value: String, _ scope: SettingScope, inFile: Bool = false
    ) throws(SettingError) -> Meaning {
        if let descriptor = descriptor(name, scope) { return .setting(descriptor) }
        if let key = UnservedKey.matching(name, scope) {
            if key.refuses(value, inFile: inFile) { throw .unserved(name: name, reason: key.reason) }
            return .ignored(reason: key.reason)
        }
        throw unknown(name, scope)
    }

    /// The error for a name that is not a setting of this scope.
    static func unknown(_ name: String, _ scope: SettingScope) -> SettingError {
        switch scope {
        case .broker:
            if let other = topicByName[name] {
                return .misplaced(name: name, scope: .broker, counterparts: other.synonyms.map(\.name))
            }
        case .topic:
            if brokerByName[name] != nil {
                let counterparts = topicSettings.filter { $0.synonyms.contains { $0.name == name } }
                return .misplaced(name: name, scope: .topic, counterparts: counterparts.map(\.name))
            }
        }
        return .unknown(name: name, scope: scope)
    }

    /// The known setting that is spelled most like an unknown name.
    public static func nearest(to name: String, _ scope: SettingScope) -> String? {
        guard name.utf8.count <= maximumNameByteCount else { return nil }
        let known = scope == .broker ? brokerSettings : topicSettings
        return nearestSpelling(to: name, among: known.map(\.name))
    }
}
