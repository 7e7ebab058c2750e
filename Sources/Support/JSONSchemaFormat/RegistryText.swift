internal import SchemaFormat
internal import TextFormats

/// A schema as Confluent's registry prints it. GUIDs are hashes of this text, so numbers and escapes must
/// be spelled as Java spells them.
struct RegistryText {
    let text: String

    init(_ json: OrderedJSON) {
        text = JacksonPrinter { DecimalDigits($0).map(Self.spelling) ?? $0 }.text(json)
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
