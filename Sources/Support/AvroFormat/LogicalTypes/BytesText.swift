/// The forms that bytes have in JSON strings.
enum BytesText {
    private static let uuidGroups: [Range<Int>] = [0..<4, 4..<6, 6..<8, 8..<10, 10..<16]

    static func hexadecimal(_ bytes: [UInt8]) -> String { "0x" + digits(bytes[...]) }

    static func uuid(_ bytes: [UInt8]) -> String {
        uuidGroups.map { digits(bytes[$0]) }.joined(separator: "-")
    }

    static func bytes(hexadecimal text: String) -> [UInt8]? {
        text.hasPrefix("0x") ? bytes(digits: Array(text.utf8.dropFirst(2))) : nil
    }

    static func bytes(uuid text: String) -> [UInt8]? {
        text.utf8.count == 36 ? bytes(digits: text.utf8.filter { $0 != UInt8(ascii: "-") }) : nil
    }

    /// Reads the specification's form, which has a character up to U+00FF for each byte.
    static func bytes(characters text: String) -> [UInt8]? {
        let bytes: [UInt8] = text.unicodeScalars.compactMap { UInt8(exactly: $0.value) }
        return bytes.count == text.unicodeScalars.count ? bytes : nil
    }

    private static func digits(_ bytes: ArraySlice<UInt8>) -> String {
        let alphabet = Array("0123456789abcdef".utf8)
        var digits: [UInt8] = []
        digits.reserveCapacity(2 * bytes.count)
        for byte in bytes {
            digits.append(alphabet[Int(byte >> 4)])
            digits.append(alphabet[Int(byte & 0x0F)])
        }
        return String(decoding: digits, as: UTF8.self)
    }

    private static func bytes(digits: [UInt8]) -> [UInt8]? {
        let halves: [UInt8] = digits.compactMap {
            Character(Unicode.Scalar($0)).hexDigitValue.map(UInt8.init)
        }
        guard halves.count == digits.count, halves.count.isMultiple(of: 2) else { return nil }
        return stride(from: 0, to: halves.count, by: 2).map { halves[$0] << 4 | halves[$0 + 1] }
    }
}
