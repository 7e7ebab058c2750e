public import RecordFormat

// The `traceparent` header of W3C Trace Context has lowercase hexadecimal digits:
//
//     position  length  field
//     0         2       version, not ff
//     3         32      trace ID, not zero
//     36        16      span ID, not zero
//     53        2       flags
//
// Dashes separate the fields. Versions after 00 may have more fields.

/// The span in which an application has created a record.
public struct TraceParent: Equatable, Sendable {
    public let traceID: [UInt8]
    public let spanID: [UInt8]
    public let flags: UInt8

    private static let name = Array("traceparent".utf8)
    private static let byteCount = 55

    /// Nil for a value that is not valid.
    public init?(_ text: [UInt8]) {
        let dash = UInt8(ascii: "-")
        guard text.count >= Self.byteCount, text[2] == dash, text[35] == dash, text[52] == dash,
            let version = Self.bytes(text[0..<2])?.first, version != 0xFF,
            text.count == Self.byteCount || (version > 0 && text[Self.byteCount] == dash),
            let traceID = Self.bytes(text[3..<35]), traceID.max() != 0,
            let spanID = Self.bytes(text[36..<52]), spanID.max() != 0,
            let flags = Self.bytes(text[53..<55])?.first
        else { return nil }
        (self.traceID, self.spanID, self.flags) = (traceID, spanID, flags)
    }

    private static func bytes(_ digits: ArraySlice<UInt8>) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: digits.count / 2)
        for (index, digit) in digits.enumerated() {
            bytes[index / 2] <<= 4
            switch digit {
            case UInt8(ascii: "0")...UInt8(ascii: "9"): bytes[index / 2] |= digit - UInt8(ascii: "0")
            case UInt8(ascii: "a")...UInt8(ascii: "f"): bytes[index / 2] |= digit - UInt8(ascii: "a") + 10
            default: return nil
            }
        }
        return bytes
    }

    /// Adds the headers of the records in untrusted `batches` to `found`, each once, until it has `limit`.
    /// - Parameter byteBudget: of decompressed records; no batch is begun when it is used up.
    /// - Throws: at the first batch that is incomplete or damaged.
    public static func collect(
        from batches: RawSpan, _ decompressor: Decompressor, limit: Int, byteBudget: inout Int,
        into found: inout [TraceParent]
    ) throws(RecordBatchError) {
        var position = 0
        while position < batches.byteCount, found.count < limit, byteBudget > 0 {
            let rest = batches.extracting(position..<batches.byteCount)
            let header = try RecordBatchHeader(parsing: rest)
            let batch = rest.extracting(0..<min(header.byteCount, rest.byteCount))
            try RecordBatch.validate(batch, header: header)
            position += header.byteCount
            var records = try RecordCursor(batch, header: header, decompressor: decompressor)
            while found.count < limit, let record = try records.next() {
                byteBudget -= record.byteCount
                if let parent = last(in: record), !found.contains(parent) { found.append(parent) }
            }
        }
    }

    /// Programs that pass a record on may add a header without removing the earlier one.
    private static func last(in record: borrowing RecordView) -> TraceParent? {
        var found: TraceParent?
        var headers = record.headers
        while let header = headers.next() {
            guard header.key.byteCount == name.count, [UInt8](copying: header.key) == name else { continue }
            if let value = header.value { found = TraceParent([UInt8](copying: value)) }
        }
        return found
    }
}
