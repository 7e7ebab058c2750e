internal import ProtobufWire
internal import TextFormats

/// The JSON forms of scalar values.
enum ScalarJSON {
    /// Integers of 64 bits are written as strings, because JavaScript would round them.
    static func write(_ value: WireValue, as type: ScalarType, in bytes: [UInt8], to json: inout JSONText) {
        let text = text(of: value, as: type, in: bytes)
        let isBare =
            type == .float || type == .double ? nonFinite(text) == nil : type.has32Bits || type == .bool
        if isBare { json.value(rawJSON: text) } else { json.value(text) }
    }

    /// The value without quotes, which is also its form as the key of a map.
    static func text(of value: WireValue, as type: ScalarType, in bytes: [UInt8]) -> String {
        let low = UInt32(truncatingIfNeeded: value.bits)
        return switch type {
        case .int32, .sfixed32: String(Int32(bitPattern: low))
        case .int64, .sfixed64: String(Int64(bitPattern: value.bits))
        case .uint32, .fixed32: String(low)
        case .uint64, .fixed64: String(value.bits)
        case .sint32: String(Zigzag.decoded(UInt64(low)))
        case .sint64: String(Zigzag.decoded(value.bits))
        case .float: text(of: Float(bitPattern: low))
        case .double: text(of: Double(bitPattern: value.bits))
        case .bool: String(value.bits != 0)
        case .string: String(decoding: bytes[value.range], as: UTF8.self)
        case .bytes: Base64.text(Array(bytes[value.range]))
        }
    }

    private static func text(of number: some FloatingPoint & CustomStringConvertible) -> String {
        if number.isFinite { return number.description }
        return number.isNaN ? "NaN" : number.sign == .minus ? "-Infinity" : "Infinity"
    }

    private static func nonFinite(_ text: String) -> Double? {
        switch text {
        case "NaN": .nan
        case "Infinity": .infinity
        case "-Infinity": -.infinity
        default: nil
        }
    }

    /// Encodes a value without its tag and length.
    static func encoded(_ value: OrderedJSON, as type: ScalarType) throws(RecordError) -> [UInt8] {
        switch type {
        case .string:
            guard let text = value.text else { throw RecordError(expected: "a string", found: value) }
            return Array(text.utf8)
        case .bytes:
            guard let bytes = value.text.flatMap(base64) else {
                throw RecordError(expected: "Base64", found: value)
            }
            return bytes
        default:
            guard let bits = bits(value, as: type) else {
                throw RecordError(expected: "a value of the type \(type.rawValue)", found: value)
            }
            var writer = ProtobufWriter()
            writer.write(bits: bits, as: type.wireType)
            return writer.bytes
        }
    }

    /// The bits of a Boolean or a number, which may stand in quotes. Returns nil if it does not fit the type.
    static func bits(_ value: OrderedJSON, as type: ScalarType) -> UInt64? {
        if type == .bool { return value.boolean.map { $0 ? 1 : 0 } }
        let text: String
        switch value {
        case .number(let digits), .text(let digits): text = digits
        default: return nil
        }
        if let bounds = type.bounds {
            guard let integer = integer(text), bounds.contains(integer) else { return nil }
            let isZigzag = type == .sint32 || type == .sint64
            return isZigzag ? Zigzag.encoded(Int64(integer)) : UInt64(truncatingIfNeeded: integer)
        }
        if let special = nonFinite(text) {
            return type == .float ? UInt64(Float(special).bitPattern) : special.bitPattern
        }
        guard let double = Spelling.decimal(text), double.isFinite else { return nil }
        if type == .double { return double.bitPattern }
        return Float(text).flatMap { $0.isFinite ? UInt64($0.bitPattern) : nil }
    }

    /// Forms such as `1e3` and `2.0` are accepted as far as a Double holds all integers exactly.
    private static func integer(_ text: String) -> Int128? {
        Int128(text) ?? Spelling.decimal(text).flatMap { $0.magnitude < 0x1p53 ? Int128(exactly: $0) : nil }
    }

    /// Reads both alphabets, with or without padding.
    private static func base64(_ text: String) -> [UInt8]? {
        var letters: [UInt8] = text.utf8.map {
            switch $0 {
            case UInt8(ascii: "-"): UInt8(ascii: "+")
            case UInt8(ascii: "_"): UInt8(ascii: "/")
            default: $0
            }
        }
        while !letters.count.isMultiple(of: 4) { letters.append(UInt8(ascii: "=")) }
        return Base64.bytes(String(decoding: letters, as: UTF8.self))
    }
}
