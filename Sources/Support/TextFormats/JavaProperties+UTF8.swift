extension JavaProperties {
    /// The last value of each key, decoded as UTF-8 where its bytes are valid UTF-8.
    public var valuesAsUTF8: [String: String] {
        var values: [String: String] = [:]
        for entry in entries { values[Self.asUTF8(entry.key)] = Self.asUTF8(entry.value) }
        return values
    }

    /// Property files are read byte by byte as characters, and most editors save UTF-8.
    private static func asUTF8(_ text: String) -> String {
        var bytes: [UInt8] = []
        for scalar in text.unicodeScalars {
            guard scalar.value < 0x100 else { return text }
            bytes.append(UInt8(truncatingIfNeeded: scalar.value))
        }
        return String(validating: bytes, as: UTF8.self) ?? text
    }
}
