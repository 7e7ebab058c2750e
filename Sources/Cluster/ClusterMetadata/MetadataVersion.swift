/// A level of the feature `metadata.version` (KIP-584), which determines the records and fields that the
/// cluster writes. The numbers are Kafka's.
public struct MetadataVersion: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
    public let rawValue: Int16

    @inlinable public init(rawValue: Int16) { self.rawValue = rawValue }
    @inlinable public init(_ value: Int16) { rawValue = value }

    /// The name of the feature whose levels are the metadata versions.
    public static let featureName = "metadata.version"

    /// The oldest supported version: that of Kafka 3.3, the first release with production-ready KRaft.
    public static let oldest = MetadataVersion(7)
    /// The first version in which controllers register (Kafka 3.7, KIP-919).
    public static let withControllerRegistration = MetadataVersion(15)
    /// The first version that records the log directory of each replica (Kafka 3.7, KIP-858).
    static let withDirectories = MetadataVersion(17)
    /// The metadata version of Kafka 3.9. Every cluster that dmq has created has this version or a newer one.
    public static let standard = MetadataVersion(21)
    /// The first version with eligible leader replicas, which can be elected when the ISR is empty (Kafka
    /// 4.0, KIP-966).
    static let withEligibleLeaders = MetadataVersion(23)
    /// The newest metadata version of Kafka 4.0.
    static let kafka40 = MetadataVersion(25)
    /// The first version in which brokers report cordoned log directories (Kafka 4.3, KIP-1066).
    static let withCordons = MetadataVersion(30)
    /// The newest metadata version that dmq's first release supports. That release had no replication.
    static let lastWithoutReplication = MetadataVersion(30)
    /// The first version in which the host of an ACL may be a network range (Kafka 4.4, KIP-1276).
    public static let withNetworks = MetadataVersion(32)
    /// The first version in which controllers can be unregistered (Kafka 4.4, KIP-1312).
    public static let withControllerRemoval = MetadataVersion(33)
    /// The newest supported version: that of Kafka 4.4.
    public static let newest = MetadataVersion(33)
    static let withMigration = MetadataVersion(8)

    /// The range of metadata versions that this release can read and write.
    public static let supported = oldest...newest

    public static func < (left: MetadataVersion, right: MetadataVersion) -> Bool {
        left.rawValue < right.rawValue
    }

    public var description: String { String(rawValue) }

    /// The schema version with which `record` is encoded while the cluster has this metadata version.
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
            // As in Kafka, use the lowest message version that has all fields that are set.
            if change.cordonedLogDirs != nil { return 3 }
            if !change.logDirs.isEmpty { return 2 }
            return change.inControlledShutdown == 0 ? 0 : 1
        default: return 0
        }
    }

    /// Whether the records of partitions and brokers include log directories (KIP-858).
    public var hasDirectories: Bool { self >= Self.withDirectories }

    /// Whether broker records include cordoned log directories, which accept no new replicas (KIP-1066).
    public var hasCordons: Bool { self >= Self.withCordons }

    /// Whether the host of an ACL may be a range of addresses in CIDR notation.
    public var hasNetworks: Bool { self >= Self.withNetworks }

    /// Whether a downgrade to `older` loses no metadata: no version in between has changed the records.
    public func isLossless(backTo older: MetadataVersion) -> Bool {
        Self.withNewRecords.allSatisfy { older >= $0 || self < $0 }
    }

    /// Those without a name add SCRAM, metadata transactions and delegation tokens.
    private static let withNewRecords: [MetadataVersion] = [
        .withMigration, .init(11), .init(13), .init(14), .withControllerRegistration, .withDirectories,
        .withEligibleLeaders, .withCordons, .withNetworks,
        .withControllerRemoval,
    ]
}
