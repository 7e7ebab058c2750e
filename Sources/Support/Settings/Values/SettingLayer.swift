/// A source of broker settings. Later cases override earlier ones.
public enum SettingLayer: Int, Sendable, CaseIterable {
    case defaults, file, commandLine, allBrokers, thisBroker

    /// The source that DescribeConfigs reports for this layer.
    public var source: SettingSource {
        switch self {
        case .defaults: .defaults
        case .file, .commandLine: .staticBroker
        case .allBrokers: .dynamicAllBrokers
        case .thisBroker: .dynamicBroker
        }
    }
}

/// The source of a value as DescribeConfigs reports it (KIP-226). Raw values are those of the protocol.
public enum SettingSource: Int8, Sendable, CaseIterable {
    case topic = 1
    case dynamicBroker = 2
    case dynamicAllBrokers = 3
    case staticBroker = 4
    case defaults = 5
    case logger = 6
    case clientMetrics = 7
    case group = 8

    /// Kafka's name for the source.
    public var name: String {
        switch self {
        case .topic: "DYNAMIC_TOPIC_CONFIG"
        case .dynamicBroker: "DYNAMIC_BROKER_CONFIG"
        case .dynamicAllBrokers: "DYNAMIC_DEFAULT_BROKER_CONFIG"
        case .staticBroker: "STATIC_BROKER_CONFIG"
        case .defaults: "DEFAULT_CONFIG"
        case .logger: "DYNAMIC_BROKER_LOGGER_CONFIG"
        case .clientMetrics: "CLIENT_METRICS_CONFIG"
        case .group: "GROUP_CONFIG"
        }
    }
}
