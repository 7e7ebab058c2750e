/// The escape sequences of strings in .proto files, which are those of C.
enum StringLiteral {
    private static let backslash = UInt8(ascii: "\\")
    /// The letters that stand for the bytes 7 to 13.
    private static let controlLetters = Array("abtnvfr".utf8)

    static func quoted(_ bytes: [UInt8]) -> String {
        "\"\(escaped(bytes, keepsUnicode: String(validating: bytes, as: UTF8.self) != nil))\""
    }

    static func escaped(_ bytes: [UInt8], keepsUnicode: Bool) -> String {
        var text: [UInt8] = []
        for byte in bytes {
            switch byte {
            case 7...13: text += [backslash, controlLetters[Int(byte) - 7]]
            case backslash, UInt8(ascii: "'"), UInt8(ascii: "\""): text += [backslash, byte]
            case 0x20...(keepsUnicode ? 0xFF : 0x7E): text.append(byte)
            default:
                text.append(backslash)
                text += String(0o1000 + Int(byte), radix: 8).utf8.dropFirst()
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// Returns nil if an escape sequence is invalid.
    static func unescaped(_ text: ArraySlice<UInt8>) -> [UInt8]? {
        var rest = text
        var bytes: [UInt8] = []
        while let byte = rest.popFirst() {
            if byte != backslash {
                bytes.append(byte)
            } else if let meaning = takeEscape(&rest) {
                bytes += meaning
            } else {
                return nil
            }
        }
        return bytes
    }

    private static func takeEscape(_ rest: inout ArraySlice<UInt8>) -> [UInt8]? {
        if let octal = takeDigits(&rest, radix: 8, count: 1...3) { return [UInt8(truncatingIfNeeded: octal)] }
        guard let letter = rest.popFirst() else { return nil }
        switch Unicode.Scalar(letter) {
        case "\\", "'", "\"", "?": return [letter]
        case "x", "X": return takeDigits(&rest, radix: 16, count: 1...2).map { [UInt8($0)] }
        case "u", "U":
            let count = Spelling.isCapital(letter) ? 8 : 4
            guard var code = takeDigits(&rest, radix: 16, count: count...count) else { return nil }
            if (0xD800..<0xDC00).contains(code), rest.starts(with: "\\u".utf8) {
                rest.removeFirst(2)
                guard let low = takeDigits(&rest, radix: 16, count: 4...4), (0xDC00..<0xE000).contains(low)
                else { return nil }
                code = (code - 0xD800) << 10
                code += 0x10000 + low - 0xDC00
            }
            return Unicode.Scalar(code).map { Array($0.utf8) }
        default: return controlLetters.firstIndex(of: letter).map { [UInt8($0 + 7)] }
        }
    }

    private static func takeDigits(_ rest: inout ArraySlice<UInt8>, radix: Int, count: ClosedRange<Int>)
        -> Int?
    {
        let digits = rest.prefix(count.upperBound).prefix { byte in
            (Character(Unicode.Scalar(byte)).hexDigitValue ?? radix) < radix
        }
        guard count.contains(digits.count) else { return nil }
        rest.removeFirst(digits.count)
        return Int(String(decoding: digits, as: UTF8.self), radix: radix)
    }
}
