/// Why a message of Protocol Buffers is refused. Positions count from the start of the outermost message.
public enum ProtobufError: Error, Equatable, Sendable {
    case malformed(position: Int)
    case tooDeep(position: Int)
    case tooLarge(maximumByteCount: Int)
}

/// Reads the fields of an untrusted message of Protocol Buffers. `ProtobufWriter` describes the format.
public struct ProtobufReader {
    /// How the value of a field is encoded. Groups, which no message of OpenTelemetry has, are refused.
    enum WireType: UInt64 {
        case varint = 0
        case fixed64 = 1
        case bytes = 2
        case fixed32 = 5
    }

    struct Field {
        let number: UInt64
        let type: WireType
        /// Without its length; empty for a varint.
        let value: ArraySlice<UInt8>
    }

    private static let numbers: Range<UInt64> = 1..<(1 << 29)

    private(set) var rest: ArraySlice<UInt8>

    init(_ message: ArraySlice<UInt8>) { rest = message }

    /// The bytes of a field that is not repeated; of several the last counts.
    public static func value(
        of number: UInt64, in message: ArraySlice<UInt8>
    ) throws(ProtobufError) -> ArraySlice<UInt8> {
        var reader = ProtobufReader(message)
        var found: ArraySlice<UInt8> = []
        while let field = try reader.next() {
            if field.number == number { found = field.value }
        }
        return found
    }

    mutating func next() throws(ProtobufError) -> Field? {
        if rest.isEmpty { return nil }
        let start = rest.startIndex
        let tag = try readVarint(maximumByteCount: 5)
        guard let type = WireType(rawValue: tag & 7), Self.numbers.contains(tag >> 3) else {
            throw .malformed(position: start)
        }
        var byteCount: UInt64 = 0
        switch type {
        case .varint: _ = try readVarint()
        case .fixed64: byteCount = 8
        case .fixed32: byteCount = 4
        case .bytes: byteCount = try readVarint(maximumByteCount: 5)
        }
        if byteCount > rest.count { throw .malformed(position: start) }
        defer { rest = rest.dropFirst(Int(byteCount)) }
        return Field(number: tag >> 3, type: type, value: rest.prefix(Int(byteCount)))
    }

    mutating func readVarint(maximumByteCount: Int = 10) throws(ProtobufError) -> UInt64 {
        let start = rest.startIndex
        var value: UInt64 = 0
        for index in 0..<maximumByteCount {
            // The tenth byte has room for one bit.
            guard let byte = rest.popFirst(), index < 9 || byte <= 1 else { break }
            value |= UInt64(byte & 0x7F) << (7 * index)
            if byte < 0x80 { return value }
        }
        throw .malformed(position: start)
    }
}
