internal import ClusterMetadata
package import KafkaProtocol
package import RaftController
internal import RecordFormat

/// A `LogEndReport` as a tagged field in a partition of AlterPartition. An end has the leader epoch in four
/// bytes and the offset in eight, big endian. The log end is followed by a byte that is 1 for `isOverdue`
/// or 2 for `hasWaited`, and by the covered ends.
extension LogEndField {
    /// A report has at most one covered end for each other replica.
    private static let coveredEndLimit = 64

    static func make(_ report: LogEndReport) -> UnknownTaggedField {
        var writer = ByteWriter()
        LogEnd.write(report.logEnd, to: &writer)
        writer.write(UInt8(report.isOverdue ? 1 : report.hasWaited ? 2 : 0))
        for end in report.coveredEnds { LogEnd.write(end, to: &writer) }
        return make(bytes: writer.bytes)
    }

    package static func read(_ fields: [UnknownTaggedField]) -> LogEndReport? {
        guard let bytes = bytes(in: fields) else { return nil }
        var reader = ByteReader(bytes.span.bytes)
        guard let end = readEnd(&reader), let flag = try? reader.read(UInt8.self) else { return nil }
        var report = LogEndReport(end, isOverdue: flag == 1)
        report.hasWaited = flag == 2
        while report.coveredEnds.count < coveredEndLimit, let covered = readEnd(&reader) {
            report.coveredEnds.append(covered)
        }
        return report
    }

    private static func readEnd(_ reader: inout ByteReader) -> LogEnd? {
        guard let epoch = try? reader.read(Int32.self), let offset = try? reader.read(Int64.self) else {
            return nil
        }
        return LogEnd(storedEpoch: epoch, offset: offset)
    }
}
