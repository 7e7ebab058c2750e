internal import TextFormats

/// A schema as Confluent's registry prints it. GUIDs are hashes of this text, so numbers and escapes must
/// be spelled as Java spells them.
struct RegistryText {
    private(set) var text = ""

    init(_ json: OrderedJSON) { append(json) }

    private mutating func append(_ json: OrderedJSON) {
        switch json {
        case .null, .bool: text += json.printed
        case .number(let written): text += DecimalDigits(written).map(Self.spelling) ?? written
        case .text(let value): appendQuoted(value)
        case .array(let values):
            text += "["
            for (index, value) in values.enumerated() {
                if index > 0 { text += "," }
                append(value)
            }
            text += "]"
        case .object(let fields):
            text += "{"
            for (index, field) in fields.enumerated() {
                if index > 0 { text += "," }
                appendQuoted(field.key)
                text += ":"
                append(field.value)
            }
            text += "}"
        }
    }

    private mutating func appendQuoted(_ value: String) {
        text += "\""
        for scalar in value.unicodeScalars {
            switch scalar {
            case "\"", "\\": text += "\\\(scalar)"
            case "\u{8}": text += "\\b"
            case "\t": text += "\\t"
            case "\n": text += "\\n"
            case "\u{C}": text += "\\f"
            case "\r": text += "\\r"
            case ..<" ":
                text += "\\u" + String(0x10000 + scalar.value, radix: 16, uppercase: true).dropFirst()
            default: text.unicodeScalars.append(scalar)
            }
        }
        text += "\""
    }

    /// The form of Java's `BigDecimal`: `1.50` stays, `1e3` becomes `1E+3`, and `0.0000001` becomes `1E-7`.
    private static func spelling(of number: DecimalDigits) -> String {
        let sign = number.isNegative ? "-" : ""
        let digits = number.digits.isEmpty ? "0" : String(decoding: number.digits, as: UTF8.self)
        let wholeCount = digits.utf8.count + number.exponent
        if number.exponent == 0 { return sign + digits }
        if number.exponent > 0 || wholeCount < -5 {
            let fraction = digits.utf8.count > 1 ? ".\(digits.dropFirst())" : ""
            return "\(sign)\(digits.prefix(1))\(fraction)E\(wholeCount > 0 ? "+" : "")\(wholeCount - 1)"
        }
        if wholeCount > 0 { return "\(sign)\(digits.prefix(wholeCount)).\(digits.dropFirst(wholeCount))" }
        return "\(sign)0.\(String(repeating: "0", count: -wholeCount))\(digits)"
    }
}
