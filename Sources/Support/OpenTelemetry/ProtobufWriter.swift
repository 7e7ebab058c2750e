internal import RecordFormat

// A message of Protocol Buffers is a sequence of fields. Each begins with a varint, its number << 3 | type:
//
//     type  value
//     0     varint
//     1     8 bytes, little endian
//     2     length as varint, then bytes: text, a message, or packed numbers
//     5     4 bytes, little endian

/// Writes a message of Protocol Buffers. Two messages, one after the other, are a message with the repeated
/// fields of both.
public struct ProtobufWriter: Sendable {
    private var writer = ByteWriter()

    public init() {}

    public var bytes: [UInt8] { writer.bytes }

    /// An integer, a Boolean or the case of an enum.
    public mutating func write(_ field: UInt64, varint value: Int) {
        writer.writeUnsignedVarlong(field << 3)
        writer.writeUnsignedVarlong(UInt64(truncatingIfNeeded: value))
    }

    /// A `fixed64`, or the bits of a `double`.
    public mutating func write(_ field: UInt64, fixed64 value: UInt64) {
        writer.writeUnsignedVarlong(field << 3 | 1)
        writer.write(value.byteSwapped)
    }

    /// A `fixed32`.
    public mutating func write(_ field: UInt64, fixed32 value: UInt32) {
        writer.writeUnsignedVarlong(field << 3 | 5)
        writer.write(value.byteSwapped)
    }

    /// A repeated `fixed64` or `double`.
    public mutating func write(_ field: UInt64, packed values: [UInt64]) {
        begin(field, byteCount: values.count * 8)
        for value in values { writer.write(value.byteSwapped) }
    }

    /// A `string`.
    public mutating func write(_ field: UInt64, text: String) {
        begin(field, byteCount: text.utf8.count)
        writer.write(utf8: text)
    }

    /// Bytes, or an encoded message.
    public mutating func write(_ field: UInt64, bytes: [UInt8]) {
        begin(field, byteCount: bytes.count)
        writer.write(bytes)
    }

    /// The message that `content` writes.
    public mutating func write(_ field: UInt64, _ content: (inout ProtobufWriter) -> Void) {
        var inner = ProtobufWriter()
        content(&inner)
        write(field, bytes: inner.bytes)
    }

    /// Fields that are encoded already.
    public mutating func append(_ fields: [UInt8]) { writer.write(fields) }

    /// OpenTelemetry's `KeyValue` with a text.
    public mutating func write(_ field: UInt64, attribute key: String, _ value: String) {
        write(field) {
            $0.write(1, text: key)
            $0.write(2) { $0.write(1, text: value) }
        }
    }

    /// OpenTelemetry's `KeyValue` with an integer.
    public mutating func write(_ field: UInt64, attribute key: String, _ value: Int) {
        write(field) {
            $0.write(1, text: key)
            $0.write(2) { $0.write(3, varint: value) }
        }
    }

    private mutating func begin(_ field: UInt64, byteCount: Int) {
        writer.writeUnsignedVarlong(field << 3 | 2)
        writer.writeUnsignedVarlong(UInt64(byteCount))
    }
}
