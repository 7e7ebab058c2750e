// A snapshot of the metadata log (KIP-630) is the file `<20-digit end offset>-<10-digit epoch>.checkpoint` in
// the log's directory. It is a sequence of record batches, as in a log, with base offsets from 0:
//
//   batch   content
//   first   control records: SnapshotHeader, with the timestamp of the last record that the snapshot covers;
//           KRaftVersion and KRaftVoters if the voter set is stored in the log (KIP-853)
//   others  the records that recreate the image; the first has the `ElectionHistory` in a tagged field
//   last    control record SnapshotFooter; without it the snapshot is incomplete
//
// Each batch has a CRC. A snapshot is valid if all batches are valid and the footer is the file's last
// record. A snapshot covers all log records below its end offset, and has the epoch of the last of these
// records. A lost snapshot can be rebuilt from an older snapshot and the log records that follow it.

internal import Base
internal import KafkaProtocol
public import RecordFormat

/// Identifies a snapshot by its end offset (exclusive) and the epoch of the last record that it covers.
public struct MetadataSnapshotID: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let endOffset: Offset
    public let epoch: LeaderEpoch

    static let suffix = ".checkpoint"
    static let offsetDigits = 20
    static let epochDigits = 10

    public init(endOffset: Offset, epoch: LeaderEpoch) {
        self.endOffset = endOffset
        self.epoch = epoch
    }

    /// Parses the file name of a snapshot; nil if `name` has another format.
    public init?(fileName name: String) {
        guard name.hasSuffix(Self.suffix) else { return nil }
        let parts = name.dropLast(Self.suffix.utf8.count).split(
            separator: "-", omittingEmptySubsequences: false)
        guard parts.count == 2, parts[0].utf8.count == Self.offsetDigits,
            parts[1].utf8.count == Self.epochDigits,
            parts.allSatisfy({ $0.utf8.allSatisfy { $0 >= UInt8(ascii: "0") && $0 <= UInt8(ascii: "9") } }),
            let offset = Int64(parts[0]), let epoch = Int32(parts[1])
        else { return nil }
        self.init(endOffset: Offset(offset), epoch: LeaderEpoch(epoch))
    }

    public var fileName: String {
        Self.padded(endOffset.rawValue, Self.offsetDigits) + "-"
            + Self.padded(Int64(epoch.rawValue), Self.epochDigits) + Self.suffix
    }

    private static func padded(_ value: Int64, _ digits: Int) -> String {
        let text = String(value)
        return String(repeating: "0", count: max(0, digits - text.utf8.count)) + text
    }

    public static func < (left: MetadataSnapshotID, right: MetadataSnapshotID) -> Bool {
        (left.endOffset, left.epoch) < (right.endOffset, right.epoch)
    }

    public var description: String { "\(endOffset)-\(epoch)" }
}

/// Why a snapshot cannot be used.
public enum MetadataSnapshotError: Error, Hashable, Sendable, CustomStringConvertible {
    case batch(MetadataBatchError)
    case missingHeader
    case missingFooter
    case afterFooter(Offset)

    public var description: String {
        switch self {
        case .batch(let error): "\(error)"
        case .missingHeader: "the snapshot does not begin with its header"
        case .missingFooter: "the snapshot has no footer: it is incomplete"
        case .afterFooter(let offset): "something follows the snapshot's footer at offset \(offset)"
        }
    }
}

/// Writes an image as a snapshot, batch by batch.
public enum MetadataSnapshotWriter {
    /// The maximum number of records in one batch of a snapshot.
    static let recordsPerBatch = 1024

    /// Calls `body` with the bytes of each batch, in order.
    ///
    /// - Parameters:
    ///   - voters: the last voter set in the log before the snapshot's end; nil if the log has none.
    ///   - lastTimestamp: the timestamp of the last log record that the image includes.
    ///   - now: the timestamp for the snapshot's own records.
    public static func write<Failure: Error>(
        _ image: MetadataImage, voters: [KRaftVoter]? = nil, elections: ElectionHistory = ElectionHistory(),
        _ id: MetadataSnapshotID,
        lastTimestamp: Timestamp, now: Timestamp, _ body: ([UInt8]) throws(Failure) -> Void
    ) throws(Failure) {
        let version = image.metadataVersion
        var next = Offset.zero
        var head = [ControlRecord.snapshotHeader(lastContainedLogTimestamp: lastTimestamp)]
        if let voters { head += [.kraftVersion(ControlRecord.kraftVersionOfVoters), .kraftVoters(voters)] }
        try body(
            MetadataBatch.encode(
                control: head, timestamp: now, baseOffset: next, leaderEpoch: id.epoch))
        next = next + Int64(head.count)
        func write(_ part: ArraySlice<MetadataRecord>) throws(Failure) {
            let bytes: [UInt8]
            do {
                bytes = try MetadataBatch.encode(
                    Array(part), version: version, timestamp: now, baseOffset: next, leaderEpoch: id.epoch)
            } catch {
                invariantFailed("a record of the image does not fit metadata.version \(version): \(error)")
            }
            if bytes.count > MetadataBatch.maximumByteCount, part.count > 1 {
                let middle = part.startIndex + part.count / 2
                try write(part[..<middle])
                return try write(part[middle...])
            }
            try body(bytes)
            next = next + Int64(part.count)
        }
        var waiting: [MetadataRecord] = []
        func flush(all: Bool) throws(Failure) {
            while waiting.count >= recordsPerBatch || (all && !waiting.isEmpty) {
                let part = Array(waiting.prefix(recordsPerBatch))
                waiting.removeFirst(part.count)
                try write(part[...])
            }
        }
        var history = elections.numbers
        try image.forEachRecordGroup { (group) throws(Failure) in
            waiting += group
            if let numbers = history.take(), case .featureLevel(var record)? = waiting.first {
                record.unknownTaggedFields.append(ElectionsField.make(numbers: numbers))
                waiting[0] = .featureLevel(record)
            }
            try flush(all: false)
        }
        try flush(all: true)
        try body(
            MetadataBatch.encode(
                control: [.snapshotFooter], timestamp: now, baseOffset: next, leaderEpoch: id.epoch))
    }
}

/// Reads a snapshot back, batch by batch.
public struct MetadataSnapshotReader {
    private var image = MetadataImage()
    /// The voter set stored in the snapshot; nil if it has none.
    public private(set) var voters: [KRaftVoter]?
    /// Empty in the snapshots of Kafka and of earlier releases.
    public private(set) var elections = ElectionHistory()
    private var lastTimestamp: Timestamp?
    private var isComplete = false
    private let decompressor = Decompressor()

    public init() {}

    /// Decodes the next batch of the snapshot file and applies its records to the image.
    public mutating func readBatch(
        _ batch: RawSpan, header: RecordBatchHeader
    ) throws(MetadataSnapshotError) {
        var entries: [(MetadataEntry, Offset)] = []
        do {
            try MetadataBatch.forEach(in: batch, header: header, decompressor: decompressor) {
                entries.append(($0, $1))
            }
        } catch {
            throw .batch(error)
        }
        for (entry, offset) in entries { try applyEntry(entry, offset) }
    }

    private mutating func applyEntry(_ entry: MetadataEntry, _ offset: Offset) throws(MetadataSnapshotError) {
        if isComplete { throw .afterFooter(offset) }
        switch entry {
        case .control(.snapshotHeader(let timestamp)): lastTimestamp = timestamp
        case .control(.snapshotFooter):
            if lastTimestamp == nil { throw .missingHeader }
            isComplete = true
        case .control(.kraftVoters(let named)): voters = named
        case .control: break
        case .record(let record):
            if lastTimestamp == nil { throw .missingHeader }
            if case .featureLevel(let level) = record, level.name == MetadataVersion.featureName {
                elections = ElectionHistory(numbers: ElectionsField.numbers(in: level.unknownTaggedFields))
            }
            do { try image.apply(record) } catch { throw .batch(.image(offset: offset, error)) }
        }
    }

    /// Returns the image and the timestamp of the last log record that it includes. Throws if the snapshot's
    /// header or footer is missing.
    public consuming func finish() throws(MetadataSnapshotError) -> (MetadataImage, Timestamp) {
        guard let lastTimestamp else { throw .missingHeader }
        if !isComplete { throw .missingFooter }
        return (image, lastTimestamp)
    }
}
