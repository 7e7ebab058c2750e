/// Finds the number or the bytes that a value means for a type. Each function returns nil if it means none.
enum ScalarConversion {
    static func integer(_ value: AvroValue, for type: AvroType) -> Int64? {
        let number: Int64? =
            switch (value, type.logicalType) {
            case (.integer(let number), _): number
            case (.real(let number), _): Int64(exactly: number)
            case (.digits(let digits), _): Int64(digits) ?? ScaledDigits(digits)?.integer
            case (.text(let text), .time(let time)): time.number(of: text)
            case (.instant(let microseconds), .time(let time)):
                time.number(ofNanoseconds: 1_000 * Int128(microseconds))
            default: nil
            }
        return number.flatMap { type.kind == .long || Int32(exactly: $0) != nil ? $0 : nil }
    }

    /// Numbers are rounded, but not to infinity.
    static func real<Real: BinaryFloatingPoint & LosslessStringConvertible>(_ value: AvroValue) -> Real? {
        switch value {
        case .integer(let number): Real(number)
        case .real(let number): Real(number).isFinite == number.isFinite ? Real(number) : nil
        case .digits(let digits): Real(digits).flatMap { $0.isFinite ? $0 : nil }
        case .text("NaN"): Real.nan
        case .text("Infinity"): Real.infinity
        case .text("-Infinity"): -Real.infinity
        default: nil
        }
    }

    /// - Parameter isDefault: the value is from a schema, where a string has only the specification's form.
    static func bytes(_ value: AvroValue, for type: AvroType, isDefault: Bool) -> [UInt8]? {
        switch (value, type.logicalType) {
        case (.bytes(let bytes), _): bytes
        case (.text(let text), _) where isDefault: BytesText.bytes(characters: text)
        case (.text(let text), .decimal(let decimal)), (.digits(let text), .decimal(let decimal)):
            decimal.bytes(of: text) ?? BytesText.bytes(hexadecimal: text)
        case (.integer(let number), .decimal(let decimal)): decimal.bytes(of: String(number))
        case (.real(let number), .decimal(let decimal)): decimal.bytes(of: String(number))
        case (.text(let text), .uuid): BytesText.bytes(uuid: text) ?? BytesText.bytes(characters: text)
        case (.text(let text), _): BytesText.bytes(hexadecimal: text) ?? BytesText.bytes(characters: text)
        default: nil
        }
    }

    /// What a type accepts, for messages.
    static func expectation(of type: AvroType) -> String {
        switch (type.kind, type.logicalType) {
        case (_, .decimal(let decimal)): decimal.expectation
        case (_, .time(let time)): time.expectation
        case (_, .uuid): "a UUID"
        case (.null, _): "null"
        case (.int, _): "an int of 32 bits"
        case (.long, _): "a long of 64 bits"
        case (.bytes, _): "bytes in the form \"0x00ff\""
        case (.fixed, _): "\(type.size) bytes in the form \"0x00ff\""
        case (.enum, _): "one of the symbols \(listText(type.symbols))"
        case (.array, _): "a list"
        case (.record, _), (.map, _): "an object"
        default: "a \(type.label)"
        }
    }
}
