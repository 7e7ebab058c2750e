public import TextFormats

/// Prints JSON as Java's library Jackson does. A schema's GUID is a hash of its text, so each byte matters.
public struct JacksonPrinter {
    private let spelling: (String) -> String

    /// - Parameter spelling: prints a number, which depends on the Java type that a format reads it into.
    public init(spelling: @escaping (String) -> String) { self.spelling = spelling }

    public func text(_ json: OrderedJSON) -> String {
        var bytes: [UInt8] = []
        append(json, to: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    private func append(_ json: OrderedJSON, to bytes: inout [UInt8]) {
        switch json {
        case .null, .bool: bytes += json.printed.utf8
        case .number(let digits): bytes += spelling(digits).utf8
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
    private func append(quoting text: String, to bytes: inout [UInt8]) {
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
