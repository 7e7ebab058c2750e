internal import Base

/// Resolves the escapes of JSON in text that need not be JSON. What is no valid escape stays as it is.
enum JSONEscapes {
    static let backslash = UInt8(ascii: "\\")

    /// Writes the text to the start of a buffer, which grows if it must, and returns its length.
    static func resolve(_ text: RawSpan, into buffer: inout [UInt8]) -> Int {
        // No character is longer than its escape.
        if buffer.count < text.byteCount { buffer = [UInt8](repeating: 0, count: text.byteCount) }
        var span = buffer.mutableSpan
        var output = span.mutableBytes
        var (position, count) = (0, 0)
        while position < text.byteCount {
            if text.byte(at: position) == backslash, let (scalar, length) = escape(in: text, at: position) {
                for unit in UTF8.encode(scalar) ?? UTF8.encodedReplacementCharacter {
                    output.storeBytes(of: unit, toByteOffset: count, as: UInt8.self)
                    count += 1
                }
                position += length
                continue
            }
            let end = text.position(of: backslash, from: position + 1) ?? text.byteCount
            while end - position >= 8 {
                let word = text.unsafeLoadUnaligned(fromByteOffset: position, as: UInt64.self)
                output.storeBytes(of: word, toByteOffset: count, as: UInt64.self)
                (position, count) = (position + 8, count + 8)
            }
            while position < end {
                output.storeBytes(of: text.byte(at: position), toByteOffset: count, as: UInt8.self)
                (position, count) = (position + 1, count + 1)
            }
        }
        return count
    }

    private static func escape(in text: RawSpan, at start: Int) -> (Unicode.Scalar, length: Int)? {
        guard start + 1 < text.byteCount else { return nil }
        let letter = Unicode.Scalar(text.byte(at: start + 1))
        switch letter {
        case "\"", "\\", "/": return (letter, 2)
        case "b": return ("\u{8}", 2)
        case "f": return ("\u{C}", 2)
        case "n": return ("\n", 2)
        case "r": return ("\r", 2)
        case "t": return ("\t", 2)
        default: break
        }
        guard let first = codeUnit(in: text, at: start) else { return nil }
        if let scalar = Unicode.Scalar(first) { return (scalar, 6) }
        guard first < 0xDC00, let second = codeUnit(in: text, at: start + 6), second & 0xFC00 == 0xDC00 else {
            return nil
        }
        let bits: UInt32 = (first & 0x3FF) << 10 | second & 0x3FF
        return Unicode.Scalar(0x10000 + bits).map { ($0, 12) }
    }

    /// Reads `\u` and four digits.
    private static func codeUnit(in text: RawSpan, at start: Int) -> UInt32? {
        guard start + 6 <= text.byteCount, text.byte(at: start) == backslash,
            text.byte(at: start + 1) == UInt8(ascii: "u")
        else { return nil }
        var unit: UInt32 = 0
        for position in start + 2..<start + 6 {
            guard let digit = Hexadecimal.value(of: text.byte(at: position)) else { return nil }
            unit = unit << 4 | UInt32(digit)
        }
        return unit
    }
}
