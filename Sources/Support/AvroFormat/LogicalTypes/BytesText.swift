internal import Base

/// The forms that bytes have in JSON strings.
enum BytesText {
    static func hexadecimal(_ bytes: [UInt8]) -> String { "0x" + Hexadecimal.text(bytes) }

    static func uuid(_ bytes: [UInt8]) -> String {
        Hexadecimal.uuid(bytes[..<16].reduce(0) { $0 << 8 | UInt128($1) })
    }

    static func bytes(hexadecimal text: String) -> [UInt8]? {
        text.hasPrefix("0x") ? Hexadecimal.bytes(text.utf8.dropFirst(2)) : nil
    }

    static func bytes(uuid text: String) -> [UInt8]? {
        text.utf8.count == 36 ? Hexadecimal.bytes(text.utf8.filter { $0 != UInt8(ascii: "-") }) : nil
    }

    /// Reads the specification's form, which has a character up to U+00FF for each byte.
    static func bytes(characters text: String) -> [UInt8]? {
        let bytes: [UInt8] = text.unicodeScalars.compactMap { UInt8(exactly: $0.value) }
        return bytes.count == text.unicodeScalars.count ? bytes : nil
    }
}
