internal import Base
internal import KafkaProtocol

/// The type of resource that a configuration belongs to. The raw values are those of the Kafka protocol.
public enum ConfigurationResourceType: Int8, Hashable, Sendable, CaseIterable {
    case topic = 2
    case broker = 4
    case brokerLogger = 8
    case clientMetrics = 16
    case group = 32
}

/// A resource that has settings, such as a topic or a broker. For a broker, `name` is the node ID. An empty
/// `name` refers to the defaults for all brokers.
public struct ConfigurationResource: Hashable, Sendable, CustomStringConvertible {
    public let type: ConfigurationResourceType
    public let name: String

    public init(_ type: ConfigurationResourceType, _ name: String) {
        self.type = type
        self.name = name
    }

    /// The settings of a topic.
    public static func topic(_ name: String) -> ConfigurationResource { ConfigurationResource(.topic, name) }
    /// The settings of one broker.
    public static func broker(_ id: Int32) -> ConfigurationResource {
        ConfigurationResource(.broker, String(id))
    }
    /// The cluster-wide default settings of brokers.
    public static let allBrokers = ConfigurationResource(.broker, "")

    public var description: String { "\(type) \(name.isEmpty ? "(default)" : name)" }
}

/// The settings that differ from their defaults, by resource.
public struct ConfigurationsImage: Equatable, Sendable {
    private var values: [ConfigurationResource: [String: String]] = [:]
    /// The settings of resource types that this release does not know, kept so that snapshots preserve them.
    private var foreign: [ForeignResource: [String: String]] = [:]
    /// The topics that prefer a rack, by name. With this index, clusters that have none search for none.
    public private(set) var leaderRacks: NameDictionary<LeaderRack> = [:]

    private struct ForeignResource: Hashable {
        let type: Int8
        let name: String
    }

    /// The settings of a resource; empty for one that has none.
    public subscript(resource: ConfigurationResource) -> [String: String] { values[resource] ?? [:] }

    /// The resources that have settings, in no particular order.
    public var resources: some Collection<ConfigurationResource> & Sendable { values.keys }

    /// The values of a resource whose type is none of Kafka's.
    func foreignValues(ofType type: Int8, named name: String) -> [String: String] {
        foreign[ForeignResource(type: type, name: name)] ?? [:]
    }

    /// The names of the resources of such a type, in no particular order.
    func foreignNames(ofType type: Int8) -> [String] { foreign.keys.filter { $0.type == type }.map(\.name) }

    /// Sets or removes one setting.
    /// - Returns: the changed resource; nil if this release does not know its type.
    mutating func set(_ record: ConfigRecord) -> ConfigurationResource? {
        guard let type = ConfigurationResourceType(rawValue: record.resourceType) else {
            let resource = ForeignResource(type: record.resourceType, name: record.resourceName)
            foreign[resource, default: [:]][record.name] = record.value
            if foreign[resource]?.isEmpty ?? false { foreign[resource] = nil }
            return nil
        }
        let name = type == .topic ? Self.topicName(record.resourceName) : record.resourceName
        let resource = ConfigurationResource(type, name)
        values[resource, default: [:]][record.name] = record.value
        if values[resource]?.isEmpty ?? false { values[resource] = nil }
        if type == .topic, record.name == LeaderRack.setting {
            leaderRacks[name] = LeaderRack(stored: record.value)
        }
        return resource
    }

    /// Replaces the Kelvin sign (U+212A) in a stored topic name with the letter K. Unicode treats the two as
    /// equivalent, so earlier releases could store settings under such a spelling. No other character is
    /// equivalent to a character that topic names allow.
    private static func topicName(_ stored: String) -> String {
        String(String.UnicodeScalarView(stored.unicodeScalars.map { $0 == "\u{212A}" ? "K" : $0 }))
    }

    mutating func remove(_ resource: ConfigurationResource) {
        values[resource] = nil
        if resource.type == .topic { leaderRacks[resource.name] = nil }
    }

    /// Appends the records that recreate these settings, in a deterministic order, for a snapshot.
    func appendRecords(to records: inout [MetadataRecord]) {
        var all = values.map { ($0.key.type.rawValue, $0.key.name, $0.value) }
        all += foreign.map { ($0.key.type, $0.key.name, $0.value) }
        for (type, name, settings) in all.sorted(by: { ($0.0, ExactName($0.1)) < ($1.0, ExactName($1.1)) }) {
            for (key, value) in settings.sorted(by: { $0.key < $1.key }) {
                records.append(
                    .configuration(
                        ConfigRecord(resourceType: type, resourceName: name, name: key, value: value)))
            }
        }
    }
}
