/// The topic setting that refuses whatever would remove records ahead of their present retention.
public enum TopicProtection {
    public static let setting = "dmq.protected"

    /// Whether a topic with these settings of its own is protected.
    public static func isOn(in settings: [String: String]) -> Bool {
        value(in: settings) == "true"
    }

    /// Whether these settings of a topic's own lift the protection in so many words. Only then may an
    /// internal topic be deleted.
    public static func isLifted(in settings: [String: String]) -> Bool { value(in: settings) == "false" }

    private static func value(in settings: [String: String]) -> String? {
        settings[setting].map { $0.filter { !$0.isWhitespace }.lowercased() }
    }

    /// The text of a refusal.
    /// - Parameter harm: half a sentence that follows "this would".
    public static func refusal(_ topic: String, _ harm: String) -> String {
        "topic \(topic) is protected, and this would \(harm); if you mean it, first run "
            + "dmq config set --topic \(topic) \(setting)=false"
    }
}

extension MetadataImage {
    /// See `TopicProtection`.
    public func isProtected(topic: String) -> Bool { TopicProtection.isOn(in: configurations[.topic(topic)]) }
}
