internal import SchemaFormat
internal import TextFormats

/// JSON as Java's Avro prints it. A schema's GUID is a hash of its text, so each byte matters.
enum JavaJSON {
    static func text(_ json: OrderedJSON) -> String {
        JacksonPrinter { $0 == "-0" ? "0" : isWhole($0) ? $0 : number(Double($0) ?? .nan).printed }.text(json)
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
}
