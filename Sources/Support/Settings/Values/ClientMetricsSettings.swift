/// The settings of a subscription to the metrics of clients (resource type "client-metrics", KIP-714).
public enum ClientMetricsSettings {
    public static let metrics = BrokerSetting<[String]>(
        "metrics", default: [],
        meaning: "name prefixes of the metrics that clients push; `*`: all metrics")
    public static let interval = BrokerSetting<Int>(
        "interval.ms", default: 300_000, .integers(100...3_600_000), .milliseconds,
        meaning: "milliseconds between a client's pushes of its metrics")
    public static let match = BrokerSetting<[String]>(
        "match", default: [],
        meaning:
            "the clients that the subscription applies to, as SELECTOR=EXPRESSION pairs that must all match")

    /// All settings of a subscription, sorted by name.
    public static let all = [interval.descriptor, match.descriptor, metrics.descriptor]

    /// The descriptor of a subscription setting; nil for an unknown name.
    public static func descriptor(_ name: String) -> SettingDescriptor? { all.first { $0.name == name } }
}
