internal import ProtobufWire

/// The types that are neither messages nor enums.
enum ScalarType: String {
    case double, float, int32, int64, uint32, uint64, sint32, sint64
    case fixed32, fixed64, sfixed32, sfixed64, bool, string, bytes

    var wireType: WireType {
        switch self {
        case .int32, .int64, .uint32, .uint64, .sint32, .sint64, .bool: .varint
        case .float, .fixed32, .sfixed32: .fixed32
        case .double, .fixed64, .sfixed64: .fixed64
        case .string, .bytes: .delimited
        }
    }

    /// The values of an integer type; nil for the other types.
    var bounds: ClosedRange<Int128>? {
        switch self {
        case .int32, .sint32, .sfixed32: Int128(Int32.min)...Int128(Int32.max)
        case .int64, .sint64, .sfixed64: Int128(Int64.min)...Int128(Int64.max)
        case .uint32, .fixed32: 0...Int128(UInt32.max)
        case .uint64, .fixed64: 0...Int128(UInt64.max)
        case .double, .float, .bool, .string, .bytes: nil
        }
    }

    var canBeMapKey: Bool { bounds != nil || self == .bool || self == .string }

    /// Whether the type ignores the upper 32 bits of a varint.
    var has32Bits: Bool { self == .int32 || self == .uint32 || self == .sint32 || wireType == .fixed32 }
}
