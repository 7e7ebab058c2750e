/// The rules for names and numbers in .proto files.
enum Spelling {
    static func isDigit(_ byte: UInt8) -> Bool { byte >= UInt8(ascii: "0") && byte <= UInt8(ascii: "9") }

    static func isCapital(_ byte: UInt8) -> Bool { byte >= UInt8(ascii: "A") && byte <= UInt8(ascii: "Z") }

    static func isNamePart(_ byte: UInt8) -> Bool {
        isCapital(byte & ~0x20) || isDigit(byte) || byte == UInt8(ascii: "_")
    }

    /// Unlike protoc, Confluent's parser allows hyphens in names.
    static func isWordPart(_ byte: UInt8) -> Bool { isNamePart(byte) || byte == UInt8(ascii: "-") }

    static func isIdentifier(_ text: String) -> Bool {
        guard let first = text.utf8.first else { return false }
        return isNamePart(first) && !isDigit(first) && text.utf8.allSatisfy(isWordPart)
    }

    /// The parts between the dots of a name.
    static func parts(_ name: String) -> [String] {
        name.utf8.split(separator: UInt8(ascii: ".")).map { String(decoding: $0, as: UTF8.self) }
    }

    /// Turns `order_id` into `orderId`.
    static func camelCase(_ name: String) -> String {
        var bytes: [UInt8] = []
        var beginsWord = false
        for byte in name.utf8 {
            let isUnderscore = byte == UInt8(ascii: "_")
            if !isUnderscore { bytes.append(beginsWord && isCapital(byte & ~0x20) ? byte & ~0x20 : byte) }
            beginsWord = isUnderscore
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Turns `orderId` into `order_id`.
    static func snakeCase(_ name: String) -> String {
        let bytes: [UInt8] = name.utf8.flatMap { isCapital($0) ? [UInt8(ascii: "_"), $0 | 0x20] : [$0] }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Reads a decimal, octal or hexadecimal integer of up to 64 bits and a sign.
    static func integer(_ word: String) -> Int128? {
        let isNegative = word.hasPrefix("-")
        let digits = isNegative ? String(word.dropFirst()) : word
        guard digits.utf8.allSatisfy(isNamePart) else { return nil }
        let magnitude: UInt64? =
            digits.hasPrefix("0x") || digits.hasPrefix("0X")
            ? UInt64(digits.dropFirst(2), radix: 16) : UInt64(digits, radix: digits.hasPrefix("0") ? 8 : 10)
        return magnitude.map { isNegative ? -Int128($0) : Int128($0) }
    }

    /// Reads digits with an optional sign, fraction and exponent. `Double.init` alone accepts more forms.
    static func decimal(_ word: String) -> Double? {
        word.utf8.allSatisfy { isDigit($0) || "+-.eE".utf8.contains($0) } ? Double(word) : nil
    }

    /// Reads a decimal number in an option's value, where it may end with `f`.
    static func float(_ word: String) -> Double? {
        decimal(word.hasSuffix("f") || word.hasSuffix("F") ? String(word.dropLast()) : word)
    }

    /// A number in its shortest decimal form. Other words stay as they are.
    static func normalizedNumber(_ word: String) -> String {
        if let integer = integer(word), integer != 0 || !word.hasPrefix("-") { return String(integer) }
        guard let value = float(word), value.isFinite else { return word }
        guard let whole = UInt64(exactly: value.magnitude) else { return value.description }
        return (value.sign == .minus ? "-" : "") + String(whole)
    }
}
