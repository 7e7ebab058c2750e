internal import Base

/// Text of which some bytes are written as a percent sign and two digits (RFC 3986).
public enum PercentText {
    /// Encodes all bytes but ASCII letters, digits and those of `kept`.
    public static func encode(_ text: String, keeping kept: String = "-._~") -> String {
        var result = ""
        for byte in text.utf8 {
            let letter = Character(UnicodeScalar(byte))
            if letter.isASCII, letter.isLetter || letter.isNumber || kept.utf8.contains(byte) {
                result.append(letter)
            } else {
                result += "%" + Hexadecimal.padded(byte, uppercase: true)
            }
        }
        return result
    }

    /// Nil where a percent sign has no digits, and for what is then no UTF-8 or has a byte of zero.
    public static func decode(_ text: some StringProtocol) -> String? {
        let bytes = Array(text.utf8)
        if !bytes.contains(UInt8(ascii: "%")) { return String(text) }
        var result: [UInt8] = []
        result.reserveCapacity(bytes.count)
        var position = 0
        while position < bytes.count {
            if bytes[position] != UInt8(ascii: "%") {
                result.append(bytes[position])
                position += 1
                continue
            }
            guard position + 2 < bytes.count, let high = Hexadecimal.value(of: bytes[position + 1]),
                let low = Hexadecimal.value(of: bytes[position + 2]), high | low != 0
            else { return nil }
            result.append(high << 4 | low)
            position += 3
        }
        return String(validating: result, as: UTF8.self)
    }
}
