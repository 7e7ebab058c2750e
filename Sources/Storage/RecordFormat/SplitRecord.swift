/// Validates a record that continues beyond the window of a stream, without holding its key, value or
/// headers in memory. It applies the rules of `RecordFields`, whose file has the layout.
struct SplitRecord {
    /// The size of the longest variable-length number.
    private static let numberByteCount = 10

    private let stream: DecompressionStream
    /// The record's place in its batch, for errors.
    private let index: Int
    /// In the stream's window.
    private var position: Int
    /// The bytes of the record from `position` on.
    private var remainingByteCount = Int(Int32.max)

    /// Reads the record at `start` of the window.
    /// - Returns: the deltas, the lengths of key and value, and `end` in the window as it is afterwards.
    @inline(never)
    static func fields(at start: Int, of stream: DecompressionStream, index: Int) throws(RecordBatchError)
        -> RecordFields
    {
        var record = SplitRecord(stream: stream, index: index, position: start)
        return try record.read()
    }

    private mutating func read() throws(RecordBatchError) -> RecordFields {
        let length = try int32()
        if length < 0 { throw malformed(.negativeLength(length)) }
        remainingByteCount = Int(length)
        var fields = RecordFields()
        try skip(1)
        fields.timestampDelta = try number(isLong: true)
        fields.offsetDelta = try int32()
        fields.keyByteCount = try skipField()
        fields.valueByteCount = try skipField()
        var headerCount = try int32()
        if headerCount < 0 || Int(headerCount) > remainingByteCount / 2 {
            throw malformed(.headerCount(headerCount))
        }
        while headerCount > 0 {
            headerCount -= 1
            if try skipField() < 0 { throw malformed(.negativeLength(-1)) }
            _ = try skipField()
        }
        if remainingByteCount > 0 { throw malformed(.trailingBytes(remainingByteCount)) }
        fields.end = position
        return fields
    }

    private func malformed(_ defect: RecordDefect) -> RecordBatchError {
        .malformedRecord(index: index, reason: defect)
    }

    private mutating func int32() throws(RecordBatchError) -> Int32 { Int32(try number(isLong: false)) }

    private mutating func number(isLong: Bool) throws(RecordBatchError) -> Int64 {
        if stream.byteCount - position < Self.numberByteCount { try slide(wanting: Self.numberByteCount) }
        let (stream, start) = (stream, position)
        let end = min(stream.byteCount, start + remainingByteCount)
        defer { remainingByteCount -= position - start }
        do {
            if isLong { return try VariableLength.int64(stream.bytes, &position, end) }
            return Int64(try VariableLength.int32(stream.bytes, &position, end))
        } catch {
            throw malformed(error)
        }
    }

    /// Reads a length and passes over that many bytes. Returns the length; -1 for null.
    private mutating func skipField() throws(RecordBatchError) -> Int {
        let length = try int32()
        if length < -1 { throw malformed(.negativeLength(length)) }
        try skip(max(Int(length), 0))
        return Int(length)
    }

    private mutating func skip(_ count: Int) throws(RecordBatchError) {
        if count > remainingByteCount { throw malformed(.truncated) }
        remainingByteCount -= count
        var rest = count
        while stream.byteCount - position < rest {
            if stream.hasEnded { throw malformed(.truncated) }
            rest -= stream.byteCount - position
            position = stream.byteCount
            try slide(wanting: 1)
        }
        position += rest
    }

    private mutating func slide(wanting count: Int) throws(RecordBatchError) {
        stream.discard(position)
        position = 0
        try stream.fill(to: count)
    }
}
