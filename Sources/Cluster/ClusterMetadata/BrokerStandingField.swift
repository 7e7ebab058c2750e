// Two tagged fields that dmq adds, and that Kafka skips. All numbers are big-endian.
//
// `brokerStanding`, in RegisterBrokerRecord and BrokerRegistrationChangeRecord:
//
//     bytes  content
//     4      the number of recent faults
//     8      when a fault last began or ended, in milliseconds since 1970
//     8      the metadata offset at which the latest fault began
//     then for each demotion:
//     1      its phase: 0 faulty, 1 resting, 2 on probation
//     1      its cause: 0 unreachable, or a `DiskTrouble`
//     16     the ID of the log directory; zero for an unreachable broker
//
// `faultReport`, in BrokerHeartbeat requests:
//
//     4      the number of unreachable peers
//     4      for each of them: its node ID
//     then for each log directory in trouble:
//     1      the `DiskTrouble`
//     16     its ID
//
// Readers skip entries with a phase or cause that they do not know.

internal import Base
public import ClusterRules
public import KafkaProtocol
internal import RecordFormat

extension BrokerStandingField {
    /// Encodes a standing, which replaces the broker's previous one.
    public static func make(_ standing: BrokerStanding) -> UnknownTaggedField {
        var writer = ByteWriter()
        writer.write(standing.faultCount)
        writer.write(standing.lastFault.rawValue)
        writer.write(standing.faultOffset.rawValue)
        for entry in standing.entries {
            writer.write(entry.phase.rawValue)
            switch entry.demotion {
            case .unreachable: writer.write(cause: 0, .unassigned)
            case .disk(let directory, let trouble): writer.write(cause: trouble.rawValue, directory)
            }
        }
        return make(bytes: writer.bytes)
    }

    /// Nil if the field is absent or too short.
    static func read(_ fields: [UnknownTaggedField]) -> BrokerStanding? {
        guard let bytes = bytes(in: fields) else { return nil }
        var reader = ByteReader(bytes.span.bytes)
        guard let count = try? reader.read(Int32.self), let time = try? reader.read(Int64.self),
            let offset = try? reader.read(Int64.self)
        else { return nil }
        var standing = BrokerStanding()
        standing.faultCount = count
        standing.lastFault = Timestamp(time)
        standing.faultOffset = Offset(offset)
        while let number = try? reader.read(Int8.self), let cause = try? reader.read(Int8.self),
            let high = try? reader.read(UInt64.self), let low = try? reader.read(UInt64.self)
        {
            guard let phase = BrokerStanding.Phase(rawValue: number) else { continue }
            if cause == 0 {
                standing.entries.append(.init(.unreachable, phase))
            } else if let trouble = DiskTrouble(rawValue: cause) {
                standing.entries.append(
                    .init(.disk(DirectoryID(UniqueID(high: high, low: low)), trouble), phase))
            }
        }
        return standing
    }
}

extension FaultReportField {
    /// The most peers, and the most log directories, that are read from a report.
    private static let maximumCount = 10_000

    /// Encodes a report.
    public static func make(_ report: FaultReport) -> UnknownTaggedField {
        var writer = ByteWriter()
        writer.write(Int32(report.unreachablePeers.count))
        for peer in report.unreachablePeers.sorted() { writer.write(peer) }
        for (directory, trouble) in report.diskTroubles.sorted(by: { $0.key.rawValue < $1.key.rawValue }) {
            writer.write(cause: trouble.rawValue, directory)
        }
        return make(bytes: writer.bytes)
    }

    /// Empty if the field is absent or damaged.
    public static func read(_ fields: [UnknownTaggedField]) -> FaultReport {
        var report = FaultReport()
        guard let bytes = bytes(in: fields) else { return report }
        var reader = ByteReader(bytes.span.bytes)
        guard let count = try? reader.read(Int32.self), (0...maximumCount).contains(Int(count)) else {
            return report
        }
        for _ in 0..<count {
            guard let peer = try? reader.read(Int32.self) else { return FaultReport() }
            report.unreachablePeers.insert(peer)
        }
        while report.diskTroubles.count < maximumCount, let cause = try? reader.read(Int8.self),
            let high = try? reader.read(UInt64.self), let low = try? reader.read(UInt64.self)
        {
            report.diskTroubles[DirectoryID(UniqueID(high: high, low: low))] = DiskTrouble(rawValue: cause)
        }
        return report
    }
}

extension ByteWriter {
    fileprivate mutating func write(cause: Int8, _ directory: DirectoryID) {
        write(cause)
        write(directory.rawValue.high)
        write(directory.rawValue.low)
    }
}
