/// What a cluster's nodes have agreed to write: the level of the feature `metadata.version` (KIP-584).
/// Kafka's numbers.
public struct MetadataVersion: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
    public let rawValue: Int16

    @inlinable public init(rawValue: Int16) { self.rawValue = rawValue }
    @inlinable public init(_ value: Int16) { rawValue = value }

    /// The feature's name.
    public static let featureName = "metadata.version"

    /// Kafka 3.3, the first release whose KRaft was meant for use.
    public static let oldest = MetadataVersion(7)
    /// Partitions know their log directories (Kafka 3.7, KIP-858).
    static let withDirectories = MetadataVersion(17)
    /// Kafka 3.9. No cluster that dmq has created has an older one.
    public static let standard = MetadataVersion(21)
    /// Partitions know who may still become leader when nobody is in sync (Kafka 4.0, KIP-966).
    static let withEligibleLeaders = MetadataVersion(23)
    /// The newest one of Kafka 4.0.
    static let kafka40 = MetadataVersion(25)
    /// Brokers say which of their log directories take no new replicas (Kafka 4.3, KIP-1066).
    static let withCordons = MetadataVersion(30)
    /// The newest one that a release of dmq without replication supports.
    static let lastWithoutReplication = MetadataVersion(30)
    /// Hosts of access control entries may be networks (Kafka 4.4, KIP-1276).
    public static let withNetworks = MetadataVersion(32)
    /// Controllers can be unregistered (Kafka 4.4, KIP-1312).
    static let withControllerRemoval = MetadataVersion(33)
    /// Kafka 4.4.
    public static let newest = MetadataVersion(33)
    static let withMigration = MetadataVersion(8)

    /// What can be read and written.
    public static let supported = oldest...newest

    public static func < (left: MetadataVersion, right: MetadataVersion) -> Bool {
        left.rawValue < right.rawValue
    }

    public var description: String { String(rawValue) }

    /// The version in which a record is written.
    func version(of record: MetadataRecord) -> Int16 {
        switch record {
        case .registerBroker:
            if self >= Self.withCordons { return 4 }
            if self >= Self.withDirectories { return 3 }
            return self >= Self.withMigration ? 2 : 1
        case .partition, .partitionChange:
            if self >= Self.withEligibleLeaders { return 2 }
            return self >= Self.withDirectories ? 1 : 0
        case .brokerRegistrationChange(let change):
            // As Kafka: the first version that has the fields.
            if change.cordonedLogDirs != nil { return 3 }
            if !change.logDirs.isEmpty { return 2 }
            return change.inControlledShutdown == 0 ? 0 : 1
        default: return 0
        }
    }

    /// Whether partitions and brokers say in which log directories replicas are.
    public var hasDirectories: Bool { self >= Self.withDirectories }

    /// Whether it is written down which log directories take no new replicas.
    public var hasCordons: Bool { self >= Self.withCordons }

    /// Whether hosts of access control entries may be networks.
    public var hasNetworks: Bool { self >= Self.withNetworks }

    /// Whether going back to an `older` version loses nothing: the records of both say the same.
    public func isLossless(backTo older: MetadataVersion) -> Bool {
        [
            Self.withMigration, .withDirectories, .withEligibleLeaders, .withCordons, .withNetworks,
            .withControllerRemoval,
        ].allSatisfy { older >= $0 || self < $0 }
    }
}
