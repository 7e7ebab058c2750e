/// Writes a message of Protocol Buffers. Two messages, one after the other, are a message with the repeated
/// fields of both.
public struct ProtobufWriter: Sendable {
    public var bytes: [UInt8] = []

    @inlinable public init() {}

    /// Writes a varint without a tag.
    @inlinable
    public mutating func write(varint value: UInt64) {
        var rest = value
        while rest >= 0x80 {
            bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        bytes.append(UInt8(rest))
    }

    /// Writes a number without a tag.
    public mutating func write(bits: UInt64, as type: WireType) {
        guard type != .varint else { return write(varint: bits) }
        for index in 0..<(type == .fixed32 ? 4 : 8) {
            bytes.append(UInt8(truncatingIfNeeded: bits >> (8 * index)))
        }
    }

    /// Writes a field whose value is already encoded.
    public mutating func write(_ number: Int, as type: WireType = .delimited, bytes content: [UInt8]) {
        writeTag(number, type)
        if type == .delimited { write(varint: UInt64(content.count)) }
        bytes += content
        if type == .startGroup { writeTag(number, .endGroup) }
    }

    /// Writes nothing for nil.
    public mutating func write(_ number: Int, text: String?) {
        guard let text else { return }
        writeTag(number, .delimited)
        write(varint: UInt64(text.utf8.count))
        bytes += text.utf8
    }

    /// Writes nothing for nil.
    public mutating func write(_ number: Int, integer: Int?) {
        guard let integer else { return }
        writeTag(number, .varint)
        write(varint: UInt64(truncatingIfNeeded: integer))
    }

    /// Writes a `fixed64`, or the bits of a `double`.
    public mutating func write(_ number: Int, fixed64 value: UInt64) {
        writeTag(number, .fixed64)
        write(bits: value, as: .fixed64)
    }

    public mutating func write(_ number: Int, fixed32 value: UInt32) {
        writeTag(number, .fixed32)
        write(bits: UInt64(value), as: .fixed32)
    }

    /// Writes a repeated `fixed64` or `double`.
    public mutating func write(_ number: Int, packed values: [UInt64]) {
        write(number) { for value in values { $0.write(bits: value, as: .fixed64) } }
    }

    /// Writes the message that `content` writes.
    public mutating func write(_ number: Int, _ content: (inout ProtobufWriter) -> Void) {
        var inner = ProtobufWriter()
        content(&inner)
        write(number, bytes: inner.bytes)
    }

    /// Appends fields that are encoded already.
    public mutating func append(_ fields: [UInt8]) { bytes += fields }

    private mutating func writeTag(_ number: Int, _ type: WireType) {
        write(varint: UInt64(number) << 3 | UInt64(type.rawValue))
    }
}
