// A set-aside folder is a `-stray` folder, which Kafka and earlier releases keep and do not serve. The 32
// hexadecimal digits of its name say why and when it was made, so no crash leaves it without a meaning:
//
//   digits  field
//   8       5e7a51de
//   2       the `RemovalReason`
//   6       a serial number
//   16      milliseconds since the Unix epoch

internal import Base
public import RecordFormat
internal import SystemIO

/// Records that a node keeps outside its logs: those that `RecordRemoval` has set aside, or a whole log that
/// the metadata do not give to the node.
public struct StrayFolder: Sendable {
    public let path: String
    /// A very long topic name is shortened.
    public let partition: TopicPartition
    /// Nil for a whole log, which has no bounds of space and age.
    public let reason: RemovalReason?
    /// When the records were set aside; 0 for a whole log.
    public let timeMilliseconds: Int64
    /// Nil if `partition.metadata` is missing or cannot be read.
    public let topicID: TopicID?
    /// The size of the set-aside records, or of all files of a whole log.
    public let byteCount: Int64
    /// Nil for a whole log, and until `StrayFolders.summarize` has read the records.
    public internal(set) var summary: SetAsideSummary?
    /// Whether a restore has written all records that the partition lacked; nil if none has begun.
    public let isRestoreFinished: Bool?
    /// The log directory whose absence the folder reports; nil if it does not say.
    let missingDirectory: DirectoryID?
    /// The segments in the order of their offsets, or a journal.
    let recordFiles: [(name: String, byteCount: Int64)]

    private static let magic: UInt64 = 0x5e7a_51de
    private static let directoryMarkPrefix = "missing."

    static func name(_ partition: TopicPartition, _ reason: RemovalReason, serial: Int, milliseconds: Int64)
        -> String
    {
        let high = magic << 32 | UInt64(reason.rawValue) << 24 | UInt64(serial & 0xFF_FFFF)
        return LogLayout.directoryName(partition, .stray, id: (high, UInt64(clamping: milliseconds)))
    }

    /// The name of the empty file that tells of a restore. It repeats the folder's digits, so that it does
    /// not count for the later records of a log that was renamed back, and has become a stray again.
    static func restoreMark(in path: String, isFinished: Bool) -> String {
        "\(isFinished ? "restored" : "restoring").\(digits(of: path))"
    }

    /// The name of the empty file that tells which log directory is missing.
    static func mark(ofMissing directory: DirectoryID) -> String { "\(directoryMarkPrefix)\(directory)" }

    /// The reason in the name of a `-stray` folder; nil for a whole log.
    static func reason(of path: String) -> RemovalReason? {
        let high = number(of: path).high
        return high >> 32 == magic ? RemovalReason(rawValue: UInt8(truncatingIfNeeded: high >> 24)) : nil
    }

    private static func number(of path: String) -> UniqueID {
        let digits = digits(of: path)
        return UniqueID(
            high: UInt64(digits.prefix(16), radix: 16) ?? 0, low: UInt64(digits.suffix(16), radix: 16) ?? 0)
    }

    private static func digits(of path: String) -> Substring {
        path.dropLast("-stray".count).suffix(LogLayout.directoryIDDigits)
    }

    /// Reads a folder; nil if its name is not that of a stray. Errors are ignored, because an operator may be
    /// removing it.
    init?(at path: String, _ fileSystem: any FileSystem) {
        guard let name = LogLayout.parse(directoryName: LogLayout.name(of: path)), name.suffix == .stray,
            let entries = try? fileSystem.contents(ofDirectory: path)
        else { return nil }
        (self.path, partition, reason) = (path, name.partition, Self.reason(of: path))
        timeMilliseconds = reason == nil ? 0 : Int64(Self.digits(of: path).suffix(16), radix: 16) ?? 0
        topicID = (try? PartitionMetadata.read(ofLog: path, fileSystem))?.topicID
        let files: [(name: String, byteCount: Int64)] = entries.map(\.name).sorted().map {
            ($0, (try? fileSystem.attributes(of: LogLayout.path(path, $0)))?.byteCount ?? 0)
        }
        let names = entries.map(\.name)
        isRestoreFinished = [true, false].first { names.contains(Self.restoreMark(in: path, isFinished: $0)) }
        let mark = names.first { $0.hasPrefix(Self.directoryMarkPrefix) }
        missingDirectory = mark.flatMap { DirectoryID($0.dropFirst(Self.directoryMarkPrefix.count)) }
        recordFiles = files.filter { LogLayout.holdsRecords($0.name) && $0.byteCount > 0 }
        byteCount = (reason == nil ? files : recordFiles).reduce(0) { $0.addingSaturated($1.byteCount) }
        summary = reason == nil ? nil : SetAsideSummary(readingIn: path, fileSystem)
    }

    /// The digits of the name, which stay the same wherever the log directory is mounted.
    public var number: UniqueID { Self.number(of: path) }

    /// Eight hexadecimal digits, by which an operator chooses among the folders of a partition.
    public var id: String { Hexadecimal.padded(IndexDigest(of: Array(path.utf8)).checksum) }

    /// Whether acknowledged records are believed to be missing from the log.
    public var isLoss: Bool { summary?.isLoss ?? reason?.isLoss ?? false }

    /// Whether the bounds of space and age spare the folder: it is a whole log, or the only trace of a loss.
    public var isUnbounded: Bool { reason.map { $0.isOfVolume || $0 == .secondLog && isLoss } ?? true }

    /// Whether the folder was made for the file of a journal, whose name then stands for the partition.
    public var isOfJournal: Bool { reason != nil && topicID == nil && LogLayout.isJournal("\(partition)") }
}
