/// The settings of a subscription to the metrics of clients (resource type "client-metrics", KIP-714).
public enum ClientMetricsSettings {
    public static let metrics = BrokerSetting<[String]>(
        "metrics", default: [], meaning: "prefixes of the names of the metrics to push; `*`: all")
    public static let interval = BrokerSetting<Int>(
        "interval.ms", default: 300_000, .integers(100...3_600_000), .milliseconds,
        meaning: "the time between two pushes")
    public static let match = BrokerSetting<[String]>(
        "match", default: [], meaning: "SELECTOR=EXPRESSION pairs, all of which a client must match")

    /// In the order of their names.
    public static let all = [interval.descriptor, match.descriptor, metrics.descriptor]

    /// Nil for a name that is none of them.
    public static func descriptor(_ name: String) -> SettingDescriptor? { all.first { $0.name == name } }
}
