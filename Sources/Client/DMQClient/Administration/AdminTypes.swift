public import NodeLinks
public import RecordFormat

/// A topic to create.
public struct NewTopic: Sendable {
    public var name: String
    /// Nil: the broker's default.
    public var partitions: Int32?
    /// Nil: the broker's default.
    public var replicationFactor: Int16?
    /// The brokers of each partition; nil lets the controller choose. With an assignment the numbers of
    /// partitions and replicas must be nil.
    public var assignment: [[Int32]]?
    /// Settings of the topic, such as `retention.ms`.
    public var settings: [(name: String, value: String)]

    public init(
        _ name: String, partitions: Int32? = nil, replicationFactor: Int16? = nil,
        assignment: [[Int32]]? = nil, settings: [(name: String, value: String)] = []
    ) {
        self.name = name
        self.partitions = partitions
        self.replicationFactor = replicationFactor
        self.assignment = assignment
        self.settings = settings
    }
}

/// A topic that was created.
public struct CreatedTopic: Sendable {
    public let name: String
    public let id: TopicID
    /// -1 if the broker is too old to send it, like the replication factor.
    public let partitions: Int32
    public let replicationFactor: Int16
}

/// A resource with settings.
public enum ConfigResource: Hashable, Sendable, CustomStringConvertible {
    case topic(String)
    /// One broker; nil: the defaults of all brokers.
    case broker(Int32?)
    /// The log levels of a broker.
    case brokerLogger(Int32)
    /// A subscription to metrics of clients (KIP-714).
    case clientMetrics(String)
    case group(String)

    /// Nil for a kind that this client does not know.
    init?(kind: Int8, name: String) {
        switch (kind, Int32(name)) {
        case (2, _): self = .topic(name)
        case (4, let id): self = .broker(id)
        case (8, let id?): self = .brokerLogger(id)
        case (16, _): self = .clientMetrics(name)
        case (32, _): self = .group(name)
        default: return nil
        }
    }

    var kind: Int8 {
        switch self {
        case .topic: 2
        case .broker: 4
        case .brokerLogger: 8
        case .clientMetrics: 16
        case .group: 32
        }
    }

    var name: String {
        switch self {
        case .topic(let name), .clientMetrics(let name), .group(let name): name
        case .brokerLogger(let id): String(id)
        case .broker(let id): id.map { String($0) } ?? ""
        }
    }

    public var description: String {
        switch self {
        case .topic(let name): "topic \(name)"
        case .broker(let id): id.map { "broker \($0)" } ?? "all brokers"
        case .brokerLogger(let id): "the loggers of broker \(id)"
        case .clientMetrics(let name): "client metrics subscription \(name)"
        case .group(let name): "group \(name)"
        }
    }
}

/// A setting with its current value.
public struct ConfigEntry: Hashable, Sendable {
    public let name: String
    /// Nil if it has none, or if it is secret.
    public let value: String?
    public let isReadOnly: Bool
    public let isDefault: Bool
    public let isSensitive: Bool
    /// Kafka's name for the origin of the value: `DEFAULT_CONFIG`, `DYNAMIC_TOPIC_CONFIG`, ...
    public let source: String
    /// Kafka's name for the type; `UNKNOWN` if the broker is too old to send it.
    public let type: String
    public let documentation: String?
    /// The values at all levels, the effective one first. Only `describeSettingsWithSynonyms` fills it.
    @_spi(Commands) public let synonyms: [Synonym]

    /// The value of a setting at one level, where it may have another name.
    @_spi(Commands) public struct Synonym: Hashable, Sendable {
        public let name: String
        public let value: String?
        public let source: String
    }
}

/// A change of a setting.
public enum ConfigChange: Hashable, Sendable {
    case set(String)
    /// Restores the default.
    case delete
    /// Adds or removes elements of a list.
    case append(String)
    case subtract(String)
}

/// The cluster and its brokers.
public struct ClusterDescription: Sendable {
    /// A member of the cluster.
    public struct Broker: Hashable, Sendable {
        public let id: Int32
        public let endpoint: NodeAddress
        public let rack: String?
        public let isFenced: Bool
    }

    public let clusterID: String
    public let controllerID: Int32?
    /// In ascending order of IDs.
    public let brokers: [Broker]
}

/// A log directory of a broker.
public struct LogDirectoryDescription: Sendable {
    /// A replica in the directory.
    public struct Replica: Hashable, Sendable {
        public let partition: TopicPartition
        public let byteCount: Int64
        /// The number of records that the replica is missing.
        public let offsetLag: Int64
        /// Whether it is a copy that will replace the replica in another directory.
        public let isFuture: Bool
        /// Only for the leader of a tiered partition. Kafka's brokers do not report it.
        public let remote: RemoteLogDescription?
    }

    /// Why other brokers take over from a directory that is online.
    public enum Trouble: Int8, Sendable {
        /// Its disk stalls again and again.
        case slow = 1
        /// Its disk does not answer.
        case hanging = 2
        /// It refuses records.
        case full = 3
    }

    /// Where the directory's journal is, and whether that place limits appends.
    public enum JournalPlace: Int64, Hashable, Sendable {
        /// In the directory, or not in use.
        case inside = 0
        /// In the directory, whose device is at its limit. A second volume in `dmq.journal.dir` would help.
        case insideAtLimit = 1
        /// On the volume of `dmq.journal.dir`.
        case apart = 2
        /// On the volume of `dmq.journal.dir`, which is at its limit.
        case apartAtLimit = 3
        /// The volume of `dmq.journal.dir` has failed, hangs or is full.
        case unusable = 4
    }

    /// What the directory's device does, for all processes together.
    public struct Load: Hashable, Sendable {
        public let bytesPerSecond: Int64
        public let requestsPerSecond: Int64
        /// Whether appends queue because the device transfers no more bytes.
        public let isAtByteLimit: Bool
        /// Whether appends queue because the device takes no more requests.
        public let isAtRequestLimit: Bool
        /// Nil if the broker reports no place that this client knows.
        public let journalPlace: JournalPlace?

        init?(_ numbers: [Int64]?) {
            guard let numbers, numbers.count >= 4 else { return nil }
            (bytesPerSecond, requestsPerSecond) = (max(numbers[0], 0), max(numbers[1], 0))
            (isAtByteLimit, isAtRequestLimit) = (numbers[2] != 0, numbers[3] != 0)
            journalPlace = numbers.dropFirst(4).first.flatMap(JournalPlace.init)
        }
    }

    public let broker: Int32
    public let path: String
    /// Nil if the broker does not know its device. Kafka's brokers do not report it.
    public let load: Load?
    /// Nil while the directory is well. Kafka's brokers do not report it.
    public let trouble: Trouble?
    /// Why the directory is offline; nil if it is online.
    public let fault: String?
    /// Size of the volume; nil if the broker is too old to send it, like the free space.
    public let totalByteCount: Int64?
    public let usableByteCount: Int64?
    /// Committed or possibly committed records that its replicas have cut off within the last day, because a
    /// new leader did not have them. Kafka's brokers do not report it.
    public let lostRecordCount: Int64
    /// The size of its folders with the suffix `-stray`; nil if it has none, or the broker does not tell.
    public let strayByteCount: Int64?
    public let replicas: [Replica]
    /// The same for all directories of a broker; nil without tiered storage, and from Kafka's brokers.
    public let remoteStorage: RemoteStorageDescription?
}
