/// The error that a `ProtobufCursor` throws, and the limits of its reader.
public protocol WireFailure: Error {
    init(malformed reason: String)

    /// Whether a varint of more than 64 bits is refused. Otherwise its highest bits are dropped.
    static var refusesOverflow: Bool { get }

    /// Throws if no group may be skipped at this depth.
    static func checkGroup(depth: Int) throws(Self)
}

/// Reads a part of a payload. It holds no bytes, so that it is a plain value.
public struct ProtobufCursor<Failure: WireFailure> {
    /// The number of a field, and how its value is encoded.
    public typealias Tag = (number: Int, type: WireType)

    public var position: Int
    @usableFromInline let end: Int

    @inlinable public init(_ range: Range<Int>) { (position, end) = (range.lowerBound, range.upperBound) }

    @inlinable public var isAtEnd: Bool { position == end }

    /// Reads a varint without a tag.
    @inlinable @inline(__always)
    public mutating func varint(in bytes: Span<UInt8>, maximumByteCount: Int = 10) throws(Failure) -> UInt64 {
        var value: UInt64 = 0
        var shift = 0
        while shift < 7 * maximumByteCount {
            guard position < end else { throw Failure(malformed: "the data ends within a number") }
            let byte = bytes[position]
            position += 1
            value |= UInt64(byte & 0x7F) &<< UInt64(shift)
            if byte < 0x80 {
                // The tenth byte has room for one bit.
                if Failure.refusesOverflow, shift == 63, byte > 1 { break }
                return value
            }
            shift += 7
        }
        throw Failure(malformed: "a number has too many bytes")
    }

    /// Reads the next tag, or returns nil at the end of the message.
    /// - Parameter group: the field number of the message, if it is a group and so ends with a tag.
    @inlinable @inline(__always)
    public mutating func tag(in bytes: Span<UInt8>, group: Int? = nil) throws(Failure) -> Tag? {
        if isAtEnd {
            guard group == nil else { throw Failure(malformed: "the data ends within a group") }
            return nil
        }
        let bits = try varint(in: bytes, maximumByteCount: 5)
        let number = Int(bits >> 3)
        guard bits >= 8, bits <= UInt32.max, let type = WireType(rawValue: UInt8(bits & 7)),
            type != .endGroup || number == group
        else {
            throw Failure(malformed: "the field number \(number) with the wire type \(bits & 7) is invalid")
        }
        return type == .endGroup ? nil : (number, type)
    }

    /// Reads the value that follows a tag.
    /// - Parameter depth: of the message, for the limit on nested groups.
    @inlinable @inline(__always)
    public mutating func value(_ tag: Tag, in bytes: Span<UInt8>, depth: Int) throws(Failure) -> WireValue {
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

    @inlinable @inline(__always)
    mutating func takeBytes(_ count: Int) throws(Failure) -> Range<Int> {
        guard count <= end - position else {
            throw Failure(malformed: "the data ends after \(end - position) of a value's \(count) bytes")
        }
        position += count
        return position - count..<position
    }

    @inlinable
    mutating func skipGroup(_ number: Int, in bytes: Span<UInt8>, depth: Int) throws(Failure)
        -> Range<Int>
    {
        try Failure.checkGroup(depth: depth)
        var content = position..<position
        while let tag = try tag(in: bytes, group: number) {
            _ = try value(tag, in: bytes, depth: depth)
            content = content.lowerBound..<position
        }
        return content
    }
}
