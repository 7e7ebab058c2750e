// The metadata may hold values that dmq would refuse: Kafka accepts more spellings, and a later release may
// know more values.

internal import Base

extension SettingDescriptor {
    /// For each setting by which data is deleted, the value that deletes nothing.
    private static let keepingTexts: [String: String] = {
        let pairs: [(SettingDescriptor, String)] = [
            (TopicSettings.cleanupPolicy.descriptor, ""),
            (TopicSettings.retentionMilliseconds.descriptor, "-1"),
            (TopicSettings.retentionBytes.descriptor, "-1"),
            (TopicSettings.localRetentionMilliseconds.descriptor, "-1"),
            (TopicSettings.localRetentionBytes.descriptor, "-1"),
            (TopicSettings.deleteRetentionMilliseconds.descriptor, "\(Int64.max)"),
            (TopicSettings.minimumCompactionLagMilliseconds.descriptor, "\(Int64.max)"),
            (TopicSettings.uncleanLeaderElection.descriptor, "false"),
            (BrokerSettings.offsetsRetentionMinutes.descriptor, "\(Int32.max)"),
            (BrokerSettings.producerIDExpirationMilliseconds.descriptor, "\(Int32.max)"),
        ]
        var texts: [String: String] = [:]
        for (setting, text) in pairs {
            for name in [setting.name] + setting.synonyms.map(\.name) { texts[name] = text }
        }
        return texts
    }()

    /// The value that applies in place of an unreadable one; nil if the default deletes nothing.
    var keepingText: String? { Self.keepingTexts[name] }

    /// Converts a stored value to one that passes `check` and means the same; nil if it is unreadable.
    public func text(fromStored stored: String) -> String? {
        if (try? check(stored)) != nil { return trimmed(stored) }
        var text = trimmingAsInJava(stored)
        switch type {
        case .list:
            var seen: Set<String> = []
            var parts = listParts(text).map(trimmingAsInJava).filter { seen.insert($0).inserted }
            if parts.count > 1, parts.last == "", SubstituteValues.listsWithSpareCommas.contains(name) {
                parts.removeLast()
            }
            text = parts.joined(separator: ",")
        case .int, .long, .short:
            text = SubstituteValues.text(for: text, of: self) ?? text
            // For Kafka every negative retention means "no limit".
            if keepingText == "-1", bounds == .atLeast(-1), Int64(text) ?? 0 < 0 { text = "-1" }
        case .double:
            // Java accepts the suffixes of its literals.
            if let last = text.last, "dDfF".contains(last) { text.removeLast() }
            text = SubstituteValues.text(for: text, of: self) ?? text
        case .boolean, .string, .password: break
        }
        return (try? check(text)) == nil ? nil : text
    }
}

extension SettingTable {
    /// Returns a stored value as dmq writes it, or unchanged if the key or the value is unknown.
    public static func normalized(_ name: String, _ stored: String, _ scope: SettingScope) -> String {
        descriptor(name, scope)?.text(fromStored: stored) ?? stored
    }
}
