/// The type of a setting as DescribeConfigs reports it (KIP-569). Raw values are those of the protocol.
public enum SettingType: Int8, Sendable, CaseIterable {
    case boolean = 1
    case string = 2
    case int = 3
    case short = 4
    case long = 5
    case double = 6
    case list = 7
    case password = 9

    /// The name of the type in the documentation's tables.
    public var name: String {
        switch self {
        case .boolean: "boolean"
        case .string: "string"
        case .int: "int"
        case .short: "short"
        case .long: "long"
        case .double: "double"
        case .list: "list"
        case .password: "password"
        }
    }
}

/// The kind of resource that a setting configures.
public enum SettingScope: Sendable, Equatable {
    /// A node setting, from the file or the command line. Some can also be changed while the node runs.
    case broker
    /// A topic setting, which overrides the broker's default for topics.
    case topic
}

/// When a changed value of a broker's setting takes effect. Topic settings always do at once.
public enum UpdateMode: String, Sendable, CaseIterable {
    /// At the next start of the node.
    case readOnly = "read-only"
    /// Immediately; can only be set for one broker at a time.
    case perBroker = "per-broker"
    /// Immediately; can be set for all brokers or for one.
    case clusterWide = "cluster-wide"
}
