internal import Base

/// Keys, values and headers for the eyes of a person.
public enum ReadableBytes {
    /// Four or eight bytes that are no text, as Java's Integer and Long are serialized.
    public static func number(_ span: RawSpan) -> Int64? {
        guard span.byteCount == 4 || span.byteCount == 8 else { return nil }
        let bytes = Span<UInt8>(_bytes: span)
        var isText = (try? UTF8Span(validating: bytes)) != nil
        var number: Int64 = bytes[0] < 0x80 ? 0 : -1
        for index in bytes.indices {
            let byte = bytes[index]
            if byte < 0x20 ? byte != 0x09 && byte != 0x0A && byte != 0x0D : byte == 0x7F { isText = false }
            number = number << 8 | Int64(byte)
        }
        return isText ? nil : number
    }

    /// Text that cannot steer a terminal. Only tabs and line ends of text stay as they are.
    /// - Parameter limit: of the bytes that are shown; `...` stands for the others.
    public static func text(_ bytes: [UInt8], limit: Int = .max) -> String {
        if let number = number(bytes.span.bytes) { return "\(number)" }
        let shown = cut(bytes, to: limit)
        var result = ""
        if !shown.contains(0), let text = String(validating: shown, as: UTF8.self) {
            for character in text {
                let isKept = character == "\t" || character == "\n" || character == "\r\n"
                result += isKept ? String(character) : escapingControls(String(character))
            }
        } else {
            for byte in shown {
                let isPlain = (0x20..<0x7F).contains(byte)
                result += isPlain ? String(Unicode.Scalar(byte)) : "\\x" + Hexadecimal.text([byte])
            }
        }
        return shown.count < bytes.count ? result + "..." : result
    }

    /// Cuts bytes to a length; text between two characters.
    public static func cut(_ bytes: [UInt8], to byteCount: Int) -> [UInt8] {
        guard bytes.count > byteCount else { return bytes }
        var end = byteCount
        if String(validating: bytes, as: UTF8.self) != nil {
            // The following bytes of a character begin with the bits 10.
            while end > 0 && bytes[end] & 0xC0 == 0x80 { end -= 1 }
        }
        return Array(bytes.prefix(end))
    }
}
