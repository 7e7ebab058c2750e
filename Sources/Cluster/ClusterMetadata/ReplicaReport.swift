// The tagged field `ReplicaReportsField` of PartitionRecord and PartitionChangeRecord, which Kafka
// skips. Each entry has these big-endian numbers:
//
//   bytes  content
//   4      the replica's node ID
//   8      the broker epoch in which it has reported
//   1      the `Shortfall`
//   4      the leader epoch of the replica's last record
//   8      the replica's log end offset, or -1 if it is not being compared
//
// `CoveredEndsField` has a node ID (4), a leader epoch (4) and an offset (8) for each of `coveredEnds`.

public import KafkaProtocol
internal import RecordFormat

/// What a replica lacks, apart from lagging behind its leader. The raw values are stored.
public struct Shortfall: OptionSet, Hashable, Sendable {
    public let rawValue: UInt8

    public init(rawValue: UInt8) { self.rawValue = rawValue }

    /// The log cannot read some of its records. This lasts until the broker reports the repair.
    public static let holes = Shortfall(rawValue: 1)
    /// The log was lost, or replaced by an older copy, so its end says nothing about what is committed. This
    /// lasts until the replica is in sync again.
    public static let lostEnd = Shortfall(rawValue: 2)
    /// The replica is to become the only one, and has yet to read all its files: damage that nothing has
    /// found so far could not be repaired afterwards. The controller sets this, and the broker withdraws it.
    public static let unverified = Shortfall(rawValue: 4)
    /// The topic got `dmq.ack.durability=synced` while the broker was down, so a crash may still have cost
    /// it acknowledged records. The controller sets this, and the broker withdraws it.
    public static let unsynced = Shortfall(rawValue: 8)
    /// The log starts after records that were never deleted, so followers ignore its log start offset. This
    /// lasts until the other replicas start there too, or the log is copied again.
    public static let lateStart = Shortfall(rawValue: 32)
}

extension BrokerImage {
    /// A broker that acts on `Shortfall.unverified` registers with this feature, which others store without
    /// knowing it.
    public static let verificationFeature = "dmq.verification"
}

/// What a broker has told the controller about its replica of a partition.
public struct ReplicaReport: Hashable, Sendable {
    public let nodeID: Int32
    public let brokerEpoch: Int64
    public var shortfall: Shortfall
    /// Set only while the partition has no leader.
    public var logEnd: LogEnd? { didSet { coveredEnds = [] } }
    /// For each earlier epoch in which another replica's log ends: up to which offset that log may go for
    /// this one to have all its committed records.
    public var coveredEnds: [LogEnd] = []
}

extension ReplicaReportsField {
    /// Encodes all reports of a partition.
    public static func make(_ reports: [ReplicaReport]) -> [UnknownTaggedField] {
        var writer = ByteWriter()
        var covered = ByteWriter()
        for report in reports {
            writer.write(report.nodeID)
            writer.write(report.brokerEpoch)
            writer.write(report.shortfall.rawValue)
            LogEnd.write(report.logEnd, to: &writer)
            for end in report.coveredEnds {
                covered.write(report.nodeID)
                LogEnd.write(end, to: &covered)
            }
        }
        return [make(bytes: writer.bytes)]
            + (covered.bytes.isEmpty ? [] : [CoveredEndsField.make(bytes: covered.bytes)])
    }

    /// Nil if the field is absent.
    static func read(_ fields: [UnknownTaggedField]) -> [ReplicaReport]? {
        guard let bytes = bytes(in: fields) else { return nil }
        var reader = ByteReader(bytes.span.bytes)
        var reports: [ReplicaReport] = []
        while let nodeID = try? reader.read(Int32.self), let brokerEpoch = try? reader.read(Int64.self),
            let flags = try? reader.read(UInt8.self), let epoch = try? reader.read(Int32.self),
            let offset = try? reader.read(Int64.self)
        {
            reports.append(
                ReplicaReport(
                    nodeID: nodeID, brokerEpoch: brokerEpoch, shortfall: Shortfall(rawValue: flags),
                    logEnd: LogEnd(storedEpoch: epoch, offset: offset)))
        }
        for (nodeID, end) in LogEnd.readList(CoveredEndsField.bytes(in: fields) ?? []) {
            guard let end, let index = reports.firstIndex(where: { $0.nodeID == nodeID }) else { continue }
            reports[index].coveredEnds.append(end)
        }
        return reports
    }
}
