// A message is a sequence of fields. Each begins with a varint, its tag: number << 3 | wire type.
//
// | wire type | what follows                                                  |
// |-----------|---------------------------------------------------------------|
// | 0         | a varint: 7 bits in each of up to 10 bytes, the lowest first  |
// | 1, 5      | 8 or 4 bytes, little endian                                   |
// | 2         | a varint with a length, and that many bytes                   |
// | 3         | the fields of a group, and a tag with its number and type 4   |

enum WireType: UInt8 { case varint, fixed64, delimited, startGroup, endGroup, fixed32 }

/// One value in a payload: a number, or the positions of the bytes of a string, message or group.
struct WireValue {
    var bits: UInt64 = 0
    var range = 0..<0
}

enum Zigzag {
    static func encoded(_ value: Int64) -> UInt64 { UInt64(bitPattern: (value << 1) ^ (value >> 63)) }

    static func decoded(_ bits: UInt64) -> Int64 { Int64(bits >> 1) ^ -Int64(bits & 1) }
}

/// Reads a part of a payload. It holds no bytes, so that it is a plain value.
struct WireCursor {
    typealias Tag = (number: Int, type: WireType)

    private(set) var position: Int
    private let end: Int

    init(_ range: Range<Int>) { (position, end) = (range.lowerBound, range.upperBound) }

    var isAtEnd: Bool { position == end }

    @inline(__always)
    mutating func varint(in bytes: Span<UInt8>, maximumByteCount: Int = 10) throws(RecordError) -> UInt64 {
        var value: UInt64 = 0
        var shift = 0
        while shift < 7 * maximumByteCount {
            guard position < end else { throw RecordError("the data ends within a number") }
            let byte = bytes[position]
            position += 1
            value |= UInt64(byte & 0x7F) &<< UInt64(shift)
            if byte < 0x80 { return value }
            shift += 7
        }
        throw RecordError("a number has too many bytes")
    }

    /// Reads the next tag, or returns nil at the end of the message.
    /// - Parameter group: the field number of the message, if it is a group and so ends with a tag.
    @inline(__always)
    mutating func tag(in bytes: Span<UInt8>, group: Int? = nil) throws(RecordError) -> Tag? {
        if isAtEnd {
            guard group == nil else { throw RecordError("the data ends within a group") }
            return nil
        }
        let bits = try varint(in: bytes, maximumByteCount: 5)
        let number = Int(bits >> 3)
        guard bits >= 8, bits <= UInt32.max, let type = WireType(rawValue: UInt8(bits & 7)),
            type != .endGroup || number == group
        else { throw RecordError("the field number \(number) with the wire type \(bits & 7) is invalid") }
        return type == .endGroup ? nil : (number, type)
    }

    @inline(__always)
    mutating func value(_ tag: Tag, in bytes: Span<UInt8>, depth: Int) throws(RecordError) -> WireValue {
        switch tag.type {
        case .varint: return WireValue(bits: try varint(in: bytes))
        case .delimited: return WireValue(range: try takeBytes(Int(varint(in: bytes, maximumByteCount: 5))))
        case .startGroup, .endGroup:
            return WireValue(range: try skipGroup(tag.number, in: bytes, depth: depth + 1))
        case .fixed32, .fixed64:
            var bits: UInt64 = 0
            for index in try takeBytes(tag.type == .fixed32 ? 4 : 8).reversed() {
                bits = bits << 8 | UInt64(bytes[index])
            }
            return WireValue(bits: bits)
        }
    }

    @inline(__always)
    private mutating func takeBytes(_ count: Int) throws(RecordError) -> Range<Int> {
        guard count <= end - position else {
            throw RecordError("the data ends after \(end - position) of a value's \(count) bytes")
        }
        position += count
        return position - count..<position
    }

    private mutating func skipGroup(_ number: Int, in bytes: Span<UInt8>, depth: Int) throws(RecordError)
        -> Range<Int>
    {
        try RecordError.checkDepth(depth)
        var content = position..<position
        while let tag = try tag(in: bytes, group: number) {
            _ = try value(tag, in: bytes, depth: depth)
            content = content.lowerBound..<position
        }
        return content
    }
}

struct WireWriter {
    var bytes: [UInt8] = []

    mutating func write(varint value: UInt64) {
        var rest = value
        while rest >= 0x80 {
            bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        bytes.append(UInt8(rest))
    }

    /// Writes a number without a tag.
    mutating func write(bits: UInt64, as type: WireType) {
        guard type != .varint else { return write(varint: bits) }
        for index in 0..<(type == .fixed32 ? 4 : 8) {
            bytes.append(UInt8(truncatingIfNeeded: bits >> (8 * index)))
        }
    }

    /// Writes a field whose value is already encoded.
    mutating func write(_ number: Int, as type: WireType = .delimited, bytes content: [UInt8]) {
        writeTag(number, type)
        if type == .delimited { write(varint: UInt64(content.count)) }
        bytes += content
        if type == .startGroup { writeTag(number, .endGroup) }
    }

    /// Writes nothing for nil.
    mutating func write(_ number: Int, text: String?) {
        if let text { write(number, bytes: Array(text.utf8)) }
    }

    /// Writes nothing for nil.
    mutating func write(_ number: Int, integer: Int?) {
        guard let integer else { return }
        writeTag(number, .varint)
        write(varint: UInt64(truncatingIfNeeded: integer))
    }

    private mutating func writeTag(_ number: Int, _ type: WireType) {
        write(varint: UInt64(number) << 3 | UInt64(type.rawValue))
    }
}
