internal import TextFormats

/// JSON as Java's Avro prints it. A schema's GUID is a hash of its text, so each byte matters.
enum JavaJSON {
    static func text(_ json: OrderedJSON) -> String {
        var bytes: [UInt8] = []
        append(json, to: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    /// The shortest digits that identify a number, with an exponent below 0.001 and from 10,000,000 on.
    static func number(_ value: some BinaryFloatingPoint & LosslessStringConvertible) -> OrderedJSON {
        guard let number = ScaledDigits(value.description) else {
            return .text(value.isNaN ? "NaN" : value < 0 ? "-Infinity" : "Infinity")
        }
        let power = number.digits.count + number.exponent - 1
        if value.isZero || (-3..<7).contains(power) { return .number(value.description) }
        let digits = number.digits.map { String($0) }
        let fraction = digits.count > 1 ? digits.dropFirst().joined() : "0"
        return .number("\(number.isNegative ? "-" : "")\(digits[0]).\(fraction)E\(power)")
    }

    static func isWhole(_ digits: String) -> Bool { !digits.utf8.contains { ".eE".utf8.contains($0) } }

    private static func append(_ json: OrderedJSON, to bytes: inout [UInt8]) {
        switch json {
        case .null, .bool: bytes += json.printed.utf8
        case .number(let digits) where isWhole(digits): bytes += (digits == "-0" ? "0" : digits).utf8
        case .number: bytes += number(json.double ?? .nan).printed.utf8
        case .text(let text): append(quoting: text, to: &bytes)
        case .array(let items):
            bytes.append(UInt8(ascii: "["))
            for (index, item) in items.enumerated() {
                if index > 0 { bytes.append(UInt8(ascii: ",")) }
                append(item, to: &bytes)
            }
            bytes.append(UInt8(ascii: "]"))
        case .object(let fields):
            bytes.append(UInt8(ascii: "{"))
            for (index, field) in fields.enumerated() {
                if index > 0 { bytes.append(UInt8(ascii: ",")) }
                append(quoting: field.key, to: &bytes)
                bytes.append(UInt8(ascii: ":"))
                append(field.value, to: &bytes)
            }
            bytes.append(UInt8(ascii: "}"))
        }
    }

    /// Unlike `JSONText`, Java writes hexadecimal digits in upper case and does not escape U+007F.
    private static func append(quoting text: String, to bytes: inout [UInt8]) {
        bytes.append(UInt8(ascii: "\""))
        for byte in text.utf8 {
            switch byte {
            case UInt8(ascii: "\""), UInt8(ascii: "\\"): bytes += [UInt8(ascii: "\\"), byte]
            case 0x20...: bytes.append(byte)
            case 0x08: bytes += "\\b".utf8
            case 0x09: bytes += "\\t".utf8
            case 0x0A: bytes += "\\n".utf8
            case 0x0C: bytes += "\\f".utf8
            case 0x0D: bytes += "\\r".utf8
            default: bytes += "\\u00\(byte >> 4)\(String(byte & 0x0F, radix: 16, uppercase: true))".utf8
            }
        }
        bytes.append(UInt8(ascii: "\""))
    }
}
