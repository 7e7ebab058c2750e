// A message is a sequence of fields. Each begins with a varint, its tag: number << 3 | wire type.
//
// | wire type | what follows                                                  |
// |-----------|---------------------------------------------------------------|
// | 0         | a varint: 7 bits in each of up to 10 bytes, the lowest first  |
// | 1, 5      | 8 or 4 bytes, little endian                                   |
// | 2         | a varint with a length, and that many bytes                   |
// | 3         | the fields of a group, and a tag with its number and type 4   |

/// How the value of a field is encoded.
@frozen public enum WireType: UInt8, Sendable {
    case varint, fixed64, delimited, startGroup, endGroup, fixed32
}

/// One value in a payload: a number, or the positions of the bytes of a string, message or group.
public struct WireValue: Sendable {
    public var bits: UInt64
    public var range: Range<Int>

    @inlinable public init(bits: UInt64 = 0, range: Range<Int> = 0..<0) {
        (self.bits, self.range) = (bits, range)
    }
}

/// The encoding of `sint32` and `sint64`, which keeps small negative numbers short.
public enum Zigzag {
    @inlinable public static func encoded(_ value: Int64) -> UInt64 {
        UInt64(bitPattern: (value << 1) ^ (value >> 63))
    }

    /// The signed number that `encoded` has turned into `bits`.
    @inlinable public static func decoded(_ bits: UInt64) -> Int64 { Int64(bits >> 1) ^ -Int64(bits & 1) }
}
