internal import Base

/// Reads the records of a batch one after the other, without copying: in place, or, for a compressed batch,
/// in the memory of a `Decompressor`. Copies of a cursor share that memory, so only one may go on reading.
///
///     var cursor = try RecordCursor(batch, header: header, decompressor: decompressor)
///     while let record = try cursor.next() { … }
///
/// Trusts nothing: every length is checked. It does not check the CRC and the header's counts
/// (`RecordBatch.validate`).
public struct RecordCursor: ~Escapable {
    /// Batches up to this size are decompressed before their first record is read, larger ones in pieces.
    private static let windowByteCount = 16 << 20

    /// All records, or the window of `stream`.
    private var records: RawSpan
    private let baseOffset: Int64
    private let baseTimestamp: Int64
    /// The time of all records where the broker stamped it.
    private let appendTime: Timestamp?
    private let recordCount: Int
    private var position = 0
    private var nextIndex = 0
    /// Nil without compression. Holding it keeps the next batch from overwriting the window.
    private let stream: DecompressionStream?

    /// - Parameters:
    ///   - batch: at least the whole batch.
    ///   - header: parsed from `batch`.
    ///   - decompressor: used where the batch is compressed. While this cursor lives, others may be made
    ///     with it.
    @_lifetime(copy batch)
    public init(
        _ batch: RawSpan, header: RecordBatchHeader, decompressor: Decompressor
    ) throws(RecordBatchError) {
        try self.init(
            batch, header: header, decompressor: decompressor, firstByteCount: Self.windowByteCount,
            totalByteCount: Decompressor.defaultMaximumByteCount)
    }

    /// - Parameters:
    ///   - firstByteCount: how much is decompressed at once.
    ///   - totalByteCount: the bound on the decompressed size of the batch.
    @inline(__always)
    @_lifetime(copy batch)
    init(
        _ batch: RawSpan, header: RecordBatchHeader, decompressor: Decompressor, firstByteCount: Int,
        totalByteCount: Int
    ) throws(RecordBatchError) {
        if batch.byteCount < header.byteCount {
            throw .truncated(have: batch.byteCount, need: header.byteCount)
        }
        guard let codec = header.attributes.codec else { throw .unknownCodec(header.attributes.codecNumber) }
        if header.recordCount < 0 { throw .negativeRecordCount(header.recordCount) }
        let stored = batch.extracting(RecordBatchHeader.byteCount..<header.byteCount)
        baseOffset = header.baseOffset.rawValue
        baseTimestamp = header.baseTimestamp.rawValue
        appendTime = header.attributes.timestampType == .logAppendTime ? header.maxTimestamp : nil
        recordCount = Int(header.recordCount)
        // A batch that compaction emptied has no records, and no compressed stream either.
        if codec == .none || (stored.isEmpty && header.recordCount == 0) {
            records = stored
            stream = nil
        } else {
            let opened = try decompressor.open(stored, codec: codec, totalByteCount: totalByteCount)
            try opened.fill(to: firstByteCount)
            stream = opened
            records = unsafe _overrideLifetime(opened.bytes, copying: stored)
        }
    }

    /// The next record, or nil after the last; then it is also known that nothing follows it.
    @_lifetime(&self)
    public mutating func next() throws(RecordBatchError) -> RecordView? {
        guard let fields = try nextFields(needsContents: true) else { return nil }
        let view = RecordView(
            records, fields, offset: Offset(baseOffset &+ Int64(fields.offsetDelta)),
            timestamp: timestamp(fields))
        return unsafe _overrideLifetime(view, mutating: &self)
    }

    /// The number of records that `next` has returned.
    public var index: Int { nextIndex }

    /// The decompressed bytes of the records that were read.
    var byteCount: Int { (stream?.discardedByteCount ?? 0) + position }

    /// Adds the records that are whole in the window to `tally`, and stops before any other.
    mutating func pass(into tally: inout RecordsTally) {
        position = tally.add(records, from: position, endIndex: recordCount)
        nextIndex = tally.count
    }

    /// - Parameter needsContents: if false, a record need not fit into memory, and the positions of its key,
    ///   value and headers are not valid.
    @inline(__always)
    mutating func nextFields(needsContents: Bool) throws(RecordBatchError) -> RecordFields? {
        if nextIndex == recordCount {
            if let stream, !stream.hasEnded { try slide(stream, wanting: 1) }
            if position != records.byteCount { throw .bytesAfterRecords(records.byteCount - position) }
            return nil
        }
        var fields: RecordFields
        do throws(RecordDefect) {
            fields = try RecordFields(records, at: position)
        } catch {
            guard case .truncated = error, let stream, !stream.hasEnded else {
                throw .malformedRecord(index: nextIndex, reason: error)
            }
            defer { records = unsafe _overrideLifetime(stream.bytes, copying: records) }
            // After an error the window has moved, and the position must stay within it.
            let start = exchange(&position, with: 0)
            fields =
                needsContents
                ? try Self.loadRecord(at: start, of: stream, index: nextIndex)
                : try SplitRecord.fields(at: start, of: stream, index: nextIndex)
        }
        position = fields.end
        nextIndex += 1
        return fields
    }

    @inline(__always)
    private mutating func slide(_ stream: DecompressionStream, wanting count: Int) throws(RecordBatchError) {
        defer { records = unsafe _overrideLifetime(stream.bytes, copying: records) }
        stream.discard(exchange(&position, with: 0))
        try stream.fill(to: count)
    }

    /// Moves the window so that it begins with the record at `start`, and has all of it.
    @inline(never)
    private static func loadRecord(at start: Int, of stream: DecompressionStream, index: Int)
        throws(RecordBatchError) -> RecordFields
    {
        stream.discard(start)
        try stream.fill(to: windowByteCount)
        var lengthEnd = 0
        if let length = try? VariableLength.int32(stream.bytes, &lengthEnd, stream.byteCount) {
            try stream.fill(to: lengthEnd + Int(length))
        }
        do {
            return try RecordFields(stream.bytes, at: 0)
        } catch {
            throw .malformedRecord(index: index, reason: error)
        }
    }

    @inline(__always)
    func timestamp(_ fields: RecordFields) -> Timestamp {
        appendTime ?? Timestamp(baseTimestamp &+ fields.timestampDelta)
    }
}

/// A record in place.
public struct RecordView: ~Escapable {
    private let records: RawSpan
    private let fields: RecordFields
    public let offset: Offset
    public let timestamp: Timestamp

    @_lifetime(copy records)
    init(_ records: RawSpan, _ fields: RecordFields, offset: Offset, timestamp: Timestamp) {
        self.records = records
        self.fields = fields
        self.offset = offset
        self.timestamp = timestamp
    }

    /// Nil where the record has no key.
    public var key: RawSpan? {
        @_lifetime(copy self)
        get {
            if fields.keyByteCount < 0 { return nil }
            return records.extracting(fields.keyStart..<(fields.keyStart + fields.keyByteCount))
        }
    }

    /// Nil where the record has no value: a tombstone in compacted topics.
    public var value: RawSpan? {
        @_lifetime(copy self)
        get {
            if fields.valueByteCount < 0 { return nil }
            return records.extracting(fields.valueStart..<(fields.valueStart + fields.valueByteCount))
        }
    }

    public var hasKey: Bool { fields.keyByteCount >= 0 }
    public var hasValue: Bool { fields.valueByteCount >= 0 }
    public var headerCount: Int { Int(fields.headerCount) }

    /// How many bytes the record takes in the batch, decompressed, its length field included.
    public var byteCount: Int {
        let length = fields.end - fields.attributesPosition
        return length + ByteWriter.varintByteCount(Int64(length))
    }

    /// The headers as they stand after their count.
    var headerBytes: RawSpan {
        @_lifetime(copy self)
        get { records.extracting(fields.headersStart..<fields.end) }
    }

    /// The headers, in order.
    public var headers: RecordHeaderCursor {
        @_lifetime(copy self)
        get {
            RecordHeaderCursor(headerBytes, count: headerCount)
        }
    }
}

/// Reads the headers of a record one after the other, in place. They were checked when the record was read.
public struct RecordHeaderCursor: ~Escapable {
    private let bytes: RawSpan
    private var position = 0
    private var remaining: Int

    @_lifetime(copy bytes)
    init(_ bytes: RawSpan, count: Int) {
        self.bytes = bytes
        remaining = count
    }

    /// The next header, or nil after the last.
    @_lifetime(copy self)
    public mutating func next() -> RecordHeaderView? {
        if remaining == 0 { return nil }
        remaining -= 1
        guard let key = try? RecordFields.field(bytes, &position, bytes.byteCount),
            let value = try? RecordFields.field(bytes, &position, bytes.byteCount)
        else { invariantFailed("a header at \(position) was valid before") }
        return RecordHeaderView(bytes, key: key, value: value)
    }
}

/// A header of a record in place.
public struct RecordHeaderView: ~Escapable {
    private let bytes: RawSpan
    private let keyField: (start: Int, byteCount: Int)
    private let valueField: (start: Int, byteCount: Int)

    @_lifetime(copy bytes)
    init(_ bytes: RawSpan, key: (start: Int, byteCount: Int), value: (start: Int, byteCount: Int)) {
        self.bytes = bytes
        keyField = key
        valueField = value
    }

    public var key: RawSpan {
        @_lifetime(copy self)
        get { bytes.extracting(keyField.start..<(keyField.start + keyField.byteCount)) }
    }

    public var value: RawSpan? {
        @_lifetime(copy self)
        get {
            if valueField.byteCount < 0 { return nil }
            return bytes.extracting(valueField.start..<(valueField.start + valueField.byteCount))
        }
    }
}
