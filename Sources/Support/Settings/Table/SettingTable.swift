internal import Base
internal import TextFormats

/// Looks up broker and topic settings by name.
public enum SettingTable {
    /// The classification of a key: a setting of dmq, or an ignored one.
    enum Meaning {
        case setting(SettingDescriptor)
        /// A setting whose value is replaced; see `SubstituteValues`.
        case substituted(String, reason: String)
        /// A Kafka setting that has no effect in dmq.
        case ignored(reason: String)
    }

    /// The length limit for per-listener keys, and for unknown keys that get a spelling suggestion.
    static let maximumNameByteCount = 200

    public static let topicSettings = TopicSettings.all
    public static let brokerSettings = BrokerSettings.families.flatMap(\.settings)
    /// The broker settings that several keys can set.
    static let withSynonyms = brokerSettings.filter { $0.synonyms.count > 1 }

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

    /// The descriptor of a setting; nil if `scope` has no setting of that name.
    public static func descriptor(_ name: String, _ scope: SettingScope) -> SettingDescriptor? {
        switch scope {
        case .broker: brokerByName[name] ?? ListenerSetting.descriptor(name)
        case .topic: topicByName[name]
        }
    }

    /// - Parameters:
    ///   - value: the key's value; some unsupported keys are accepted only with certain values.
    ///   - inFile: whether the key comes from a broker's file, where most unsupported keys are only warnings.
    /// - Throws: `unknown`, `misplaced` or `unserved`.
    static func meaning(
        of name: String, value: String, _ scope: SettingScope, inFile: Bool = false
    ) throws(SettingError) -> Meaning {
        if let descriptor = descriptor(name, scope) {
            try refuseSecret(in: value, of: descriptor)
            if inFile, trimmed(value).isEmpty, SubstituteValues.mayBeEmpty(descriptor) {
                return .ignored(reason: "it is empty")
            }
            guard let text = SubstituteValues.text(for: value, of: descriptor) else {
                return .setting(descriptor)
            }
            return .substituted(text, reason: "is \(text), the closest that dmq has to \(quotedText(value))")
        }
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
