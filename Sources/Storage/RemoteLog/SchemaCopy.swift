// In the frame of BucketFormat.swift.
//
//   "DMQR"  list of settings: name, value (texts); the length of the batches (4), and the batches as in a log

internal import Base
public import RecordFormat

/// The records of `_schemas`, for a restore. The topic is compacted, and therefore not tiered.
public struct SchemaCopy: Sendable {
    /// Those of the topic when it was read. They serve if the cluster's description lacks the topic.
    public let settings: [String: String]
    public let log: SchemaLog
    private let batches: [UInt8]

    /// The most bytes of batches, so that a reader accepts the object.
    public static let maximumByteCount = 255 << 20

    public init(batches: [UInt8], settings: [String: String]) throws(RecordBatchError) {
        var log = SchemaLog()
        try log.append(batches: batches.span.bytes)
        self.log = log
        self.batches = batches
        self.settings = settings
    }
}

extension SchemaCopy: BucketFormat {
    public static var magic: String { "DMQR" }

    public init?(from reader: inout ByteReader) throws(ByteReaderError) {
        var settings: [String: String] = [:]
        for _ in 0..<(try reader.readCount()) {
            let name = try reader.readText()
            settings[name] = try reader.readText()
        }
        let count = try reader.readCount()
        let batches = [UInt8](copying: try reader.readBytes(count))
        guard let copy = try? SchemaCopy(batches: batches, settings: settings) else { return nil }
        self = copy
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(count: settings.count)
        for (name, value) in settings.sorted(by: { $0.key < $1.key }) {
            writer.write(text: name)
            writer.write(text: value)
        }
        writer.write(count: batches.count)
        writer.write(batches)
    }
}

/// The records of one `_schemas`, to compare them with those of another.
public struct SchemaLog: Sendable {
    public private(set) var records: [Record] = []

    public init() {}

    var endOffset: Int64 { records.last?.offset.rawValue.addingSaturated(1) ?? 0 }

    /// Verifies whole batches, and adds their records.
    public mutating func append(batches: RawSpan) throws(RecordBatchError) {
        let decompressor = Decompressor()
        try RecordBatch.forEachBatch(in: batches) { batch, header throws(RecordBatchError) in
            try RecordBatch.validate(batch, header: header)
            if !header.attributes.isControl {
                records += try RecordBatch.records(of: batch, header: header, decompressor: decompressor)
            }
        }
    }

    /// Whether appends and compaction can have made this log of the other one.
    public func continues(_ earlier: SchemaLog) -> Bool {
        var byOffset: [Offset: Record] = [:]
        var lastOffsets: [[UInt8]?: Offset] = [:]
        for record in records { (byOffset[record.offset], lastOffsets[record.key]) = (record, record.offset) }
        return earlier.records.allSatisfy { record in
            if let own = byOffset[record.offset] { return Self.isSame(own, record) }
            return lastOffsets[record.key].map { $0 > record.offset } ?? false
        }
    }

    /// Ignores offsets, which a restore changes.
    public func starts(with other: SchemaLog) -> Bool { records.starts(with: other.records, by: Self.isSame) }

    private static func isSame(_ one: Record, _ other: Record) -> Bool {
        one.key == other.key && one.value == other.value
    }
}
