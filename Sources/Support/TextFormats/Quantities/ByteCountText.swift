/// Numbers of bytes as people write them: `4096`, `64KiB`, `1.5 GB`, `500Mi`, `1e9`.
public enum ByteCountText {
    /// Names of units, in lower case. `k`, `ki`, `kib` and `kibibyte` are 1024 bytes, `kb` and `kilobyte`
    /// 1000.
    private static let units: [String: Int64] = {
        var units: [String: Int64] = ["": 1, "b": 1, "byte": 1, "bytes": 1]
        let prefixes = [
            ("k", "kilo", "kibi"), ("m", "mega", "mebi"), ("g", "giga", "gibi"), ("t", "tera", "tebi"),
            ("p", "peta", "pebi"), ("e", "exa", "exbi"),
        ]
        var (binary, decimal): (Int64, Int64) = (1, 1)
        for (letter, decimalName, binaryName) in prefixes {
            (binary, decimal) = (binary * 1024, decimal * 1000)
            for name in [letter, letter + "i", letter + "ib", binaryName + "byte", binaryName + "bytes"] {
                units[name] = binary
            }
            for name in [letter + "b", decimalName + "byte", decimalName + "bytes"] { units[name] = decimal }
        }
        return units
    }()

    private static let expected = "a number of bytes such as 4096, 64KiB or 1GB"

    /// Nil for text that `read` refuses.
    public static func parse(_ text: String) -> Int64? { try? read(text) }

    /// Reads a number with or without a unit. Fractions of a byte are rounded.
    public static func read(_ text: String) throws(QuantityError) -> Int64 {
        var typed = try TypedText(text, expected: expected)
        guard let number = try DecimalNumber.parse(from: &typed) else { throw .malformed(expected: expected) }
        typed.skipSpaces()
        let unit = typed.takeLetters()
        guard typed.isEmpty else { throw .malformed(expected: expected) }
        guard let factor = units[unit] else {
            throw .unknownUnit(unit, remedy: "use KiB, MiB, GiB or KB, MB, GB")
        }
        guard let byteCount = number.multiplied(by: factor) else {
            throw .tooLarge(limit: "\(Int64.max) bytes")
        }
        return byteCount
    }

    /// The count with three digits and the largest binary unit that keeps it at 1 or above: `512 B`, `1.50
    /// KiB`.
    public static func format(_ byteCount: Int64) -> String {
        let names = ["B", "KiB", "MiB", "GiB", "TiB"]
        var value = Double(byteCount)
        var place = 0
        while value.magnitude >= 1024 && place < names.count - 1 {
            value /= 1024
            place += 1
        }
        if place == 0 { return "\(byteCount) B" }
        return "\(DecimalText.format(value, significantDigits: 3)) \(names[place])"
    }
}
