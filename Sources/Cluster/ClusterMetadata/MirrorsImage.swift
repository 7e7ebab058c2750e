// Mirrors and their topics. They are stored as ConfigRecords with resource type 104, which Kafka does not
// use. A null value removes an entry; entries that this release does not know are kept.
//
//   resourceName   name                   value
//   "mirror:NAME"  a `MirrorImage.Key`    see there
//                  "client.PROPERTY"      a client property for the source
//   "topic:ID"     a `MirroredTopic.Key`  see there
//                  "end.PARTITION"        a `MirrorEnd`: four decimal numbers with spaces between them
//                  "stop.PARTITION"       why the partition is not copied any more
//                  "gaps.PARTITION"       the source's end when it stopped; `resume` accepts gaps below it
//   "cluster"      "shared.producer.ids"  the next producer ID when the first mirror was created

internal import Base
public import KafkaProtocol
public import RecordFormat

/// The definition and state of a mirror.
public struct MirrorImage: Equatable, Sendable {
    /// The names of its values. Lists are separated by commas.
    public enum Key: String, Sendable {
        /// The addresses of the source.
        case source
        case sourceClusterID = "source.cluster.id"
        /// Lists of patterns.
        case topics, groups
        case excludedTopics = "exclude.topics"
        case excludedGroups = "exclude.groups"
        /// "false" if ACLs do not follow.
        case acls
        /// "true" if `_schemas` follows although no pattern chooses it.
        case schemas
        /// Bytes per second for each broker.
        case throttle
        /// How often the direction has been reversed.
        case generation
        /// A `Phase`.
        case phase
        /// The metadata offset of the last change of the mirror or its topics.
        case revision
        /// The source's metadata offset when settings or ACLs were last copied; `Int64.max` once the source
        /// has gone back behind it.
        case sourceOffset = "source.metadata.offset"
    }

    /// What operators have asked of the whole mirror.
    public enum Phase: String, Sendable {
        case following, paused, promoting
        /// The source is not asked any more.
        case ended
    }

    public static let clientPrefix = "client."
    /// The client property that names a file on the brokers, which has all other properties.
    public static let fileProperty = "dmq.properties.file"

    public let name: String
    public var values: [String: String]

    public init(name: String, values: [String: String] = [:]) {
        self.name = name
        self.values = values
    }

    public subscript(key: Key) -> String? { values[key.rawValue] }

    /// The elements of a list.
    public func list(_ key: Key) -> [String] { (self[key] ?? "").split(separator: ",").map(String.init) }

    /// Nil if the value is missing, or no number.
    public func number(_ key: Key) -> Int64? { self[key].flatMap { Int64($0) } }

    /// -1 for a mirror that is not stored yet.
    public var revision: Int64 { number(.revision) ?? -1 }
    /// A phase of a later release changes nothing in this cluster.
    public var phase: Phase { self[.phase].map { Phase(rawValue: $0) ?? .paused } ?? .following }

    /// They may contain secrets.
    public var clientProperties: [String: String] {
        var properties: [String: String] = [:]
        for (key, value) in values where key.hasPrefix(Self.clientPrefix) {
            properties[String(key.dropFirst(Self.clientPrefix.count))] = value
        }
        return properties
    }
}

/// Where the copy of a partition has ended; in the stage `cutting`, where the log is to end.
public struct MirrorEnd: Equatable, Sendable {
    public var offset: Offset
    /// The end of the source when it last answered; -1 if it is unknown.
    public var sourceOffset = Offset(-1)
    public var lagMilliseconds: Int64 = 0
    public var openTransactionCount: Int32 = 0

    public init(_ offset: Offset) { self.offset = offset }

    init?(text: String) {
        let numbers = text.split(separator: " ").compactMap { Int64($0) }
        guard numbers.count >= 4, numbers[0] >= 0 else { return nil }
        offset = Offset(numbers[0])
        sourceOffset = Offset(numbers[1])
        lagMilliseconds = numbers[2]
        openTransactionCount = Int32(clamping: numbers[3])
    }

    public var text: String { "\(offset) \(sourceOffset) \(lagMilliseconds) \(openTransactionCount)" }
}

/// A topic that a mirror copies, or has copied. The entry lasts as long as the topic.
public struct MirroredTopic: Equatable, Sendable {
    /// The names of its values.
    public enum Key: String, Sendable {
        /// Missing once the mirror is deleted.
        case mirror
        case stage
        case sourceID = "source.id"
        /// When the topic began to follow, in milliseconds since the Unix epoch.
        case since
        /// The `generation` of the last reversal that made it follow.
        case generation
    }

    fileprivate var values: [String: String] = [:]

    private subscript(key: Key) -> String? { values[key.rawValue] }

    public var mirror: String? { self[.mirror] }
    /// A stage of a later release neither copies nor allows writes.
    public var stage: MirrorStage { self[.stage].flatMap { MirrorStage(rawValue: $0) } ?? .fenced }
    /// `none` for a source without topic IDs.
    public var sourceID: TopicID { self[.sourceID].flatMap { TopicID($0) } ?? TopicID.none }
    public var generation: Int64? { self[.generation].flatMap { Int64($0) } }
    public var sinceMilliseconds: Int64 { self[.since].flatMap { Int64($0) } ?? 0 }

    /// The name of a partition's `MirrorEnd`.
    public static func endKey(_ partition: Int32) -> String { "end.\(partition)" }

    /// The name of the reason for which a partition has stopped.
    public static func stopKey(_ partition: Int32) -> String { "stop.\(partition)" }

    /// The name of the offset below which a partition may miss deletions.
    public static func gapsKey(_ partition: Int32) -> String { "gaps.\(partition)" }

    /// An operator has accepted that deletions below this offset may be missing.
    public func acceptedGapEnd(of partition: Int32) -> Offset {
        Offset(values[Self.gapsKey(partition)].flatMap { Int64($0) } ?? 0)
    }

    /// Meaningful in the stages `cutting`, `aborting` and `promoted`.
    public func end(of partition: Int32) -> MirrorEnd? {
        values[Self.endKey(partition)].flatMap { MirrorEnd(text: $0) }
    }

    /// Nil unless the partition has stopped.
    public func stopReason(of partition: Int32) -> String? { values[Self.stopKey(partition)] }
}

/// All mirrors of which this cluster is the target.
public struct MirrorsImage: Equatable, Sendable {
    /// What a stored value belongs to.
    public enum Owner: Sendable {
        case mirror(String)
        case topic(TopicID)
        case cluster
    }

    private var mirrors: NameDictionary<MirrorImage> = [:]
    public private(set) var topics: [TopicID: MirroredTopic] = [:]
    private var cluster: [String: String] = [:]

    public static let resourceType: Int8 = 104
    public static let sharedProducerIDsKey = "shared.producer.ids"

    public subscript(name: String) -> MirrorImage? { mirrors[name] }

    public var sorted: [MirrorImage] { mirrors.values.sorted { $0.name < $1.name } }

    /// This cluster has given out the producer IDs below this one before it had a mirror. Sources may have
    /// given the same ones to other producers.
    public var sharedProducerIDEnd: Int64? { cluster[Self.sharedProducerIDsKey].flatMap { Int64($0) } }

    /// Whether only a mirror may change the topic's records.
    public func isReadOnly(_ id: TopicID) -> Bool { topics[id].map { $0.stage != .promoted } ?? false }

    /// The record that sets or removes a value.
    public static func record(_ owner: Owner, _ name: String, _ value: String?) -> MetadataRecord {
        let resource =
            switch owner {
            case .mirror(let name): "mirror:\(name)"
            case .topic(let id): "topic:\(id)"
            case .cluster: "cluster"
            }
        return .configuration(
            ConfigRecord(resourceType: resourceType, resourceName: resource, name: name, value: value))
    }

    /// - Returns: the topic that the record is about, if any.
    mutating func apply(_ record: ConfigRecord) -> TopicID? {
        let kind = String(record.resourceName.prefix { $0 != ":" })
        let name = String(record.resourceName.dropFirst(kind.count + 1))
        if kind == "mirror" {
            mirrors[name, default: MirrorImage(name: name)].values[record.name] = record.value
            if mirrors[name]?.values.isEmpty == true { mirrors[name] = nil }
        } else if kind == "topic", let id = TopicID(name) {
            topics[id, default: MirroredTopic()].values[record.name] = record.value
            if topics[id]?.values.isEmpty == true { topics[id] = nil }
            return id
        } else if kind == "cluster" {
            cluster[record.name] = record.value
        }
        return nil
    }

    mutating func remove(_ topic: TopicID) { topics[topic] = nil }

    /// Appends the records that recreate the image, in a deterministic order.
    func appendRecords(to records: inout [MetadataRecord]) {
        func append(_ owner: Owner, _ values: [String: String]) {
            for key in values.keys.sorted() { records.append(Self.record(owner, key, values[key])) }
        }
        append(.cluster, cluster)
        for mirror in sorted { append(.mirror(mirror.name), mirror.values) }
        for (id, topic) in topics.sorted(by: { $0.key < $1.key }) { append(.topic(id), topic.values) }
    }
}

extension MirrorImage {
    /// The first half of the IDs of the ACLs that the mirror has created, by which it finds them again: the
    /// FNV-1a hash of its name.
    public var ruleMark: UInt64 {
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        for byte in name.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
        return hash
    }
}

extension UpdateMirrorRequest.Rule {
    /// The rule as a record that has no ID yet.
    public var record: AccessControlEntryRecord {
        AccessControlEntryRecord(
            id: .zero, resourceType: resourceType, resourceName: resourceName, patternType: patternType,
            principal: principal, host: host, operation: operation, permissionType: permissionType)
    }
}
