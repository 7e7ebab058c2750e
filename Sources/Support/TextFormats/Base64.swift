/// Bytes as text of 64 letters (RFC 4648, section 4), with padding.
public enum Base64 {
    private static let letters = Array(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)
    private static let padding = UInt8(ascii: "=")

    /// What each byte stands for; 255 for none.
    private static let numbers: [UInt8] = {
        var result = [UInt8](repeating: 255, count: 256)
        for (number, letter) in letters.enumerated() { result[Int(letter)] = UInt8(number) }
        return result
    }()

    /// The text for bytes, in one line.
    public static func text(_ bytes: [UInt8]) -> String {
        var result: [UInt8] = []
        result.reserveCapacity((bytes.count + 2) / 3 * 4)
        var position = 0
        while position < bytes.count {
            let count = min(bytes.count - position, 3)
            var group: UInt32 = 0
            for place in 0..<3 {
                group = group << 8 | (place < count ? UInt32(bytes[position + place]) : 0)
            }
            for place in 0..<4 {
                let letter = letters[Int(group >> (18 - 6 * UInt32(place)) & 63)]
                result.append(place <= count ? letter : padding)
            }
            position += 3
        }
        return String(decoding: result, as: UTF8.self)
    }

    /// The text for bytes with the letters that URLs may contain, without padding (RFC 4648, section 5).
    public static func urlText(_ bytes: [UInt8]) -> String {
        let letters = text(bytes).utf8.compactMap { letter -> UInt8? in
            switch letter {
            case UInt8(ascii: "+"): UInt8(ascii: "-")
            case UInt8(ascii: "/"): UInt8(ascii: "_")
            case padding: nil
            default: letter
            }
        }
        return String(decoding: letters, as: UTF8.self)
    }

    /// Reads what `urlText` writes. Nil for padding, and for what `bytes` does not read.
    public static func bytes(urlText text: some StringProtocol) -> [UInt8]? {
        var letters: [UInt8] = []
        letters.reserveCapacity(text.utf8.count)
        for letter in text.utf8 {
            switch letter {
            case UInt8(ascii: "-"): letters.append(UInt8(ascii: "+"))
            case UInt8(ascii: "_"): letters.append(UInt8(ascii: "/"))
            case UInt8(ascii: "+"), UInt8(ascii: "/"), padding: return nil
            default: letters.append(letter)
            }
        }
        // One letter alone has too few bits for a byte.
        return letters.count % 4 == 1 ? nil : bytes(letters[...])
    }

    /// Nil for other letters, a wrong length, and bits that stand for nothing.
    public static func bytes(_ text: String) -> [UInt8]? {
        let all = Array(text.utf8)
        guard all.count % 4 == 0 else { return nil }
        let padded = all.suffix(2).filter { $0 == padding }.count
        return bytes(all.dropLast(padded))
    }

    private static func bytes(_ letters: ArraySlice<UInt8>) -> [UInt8]? {
        var result: [UInt8] = []
        result.reserveCapacity(letters.count / 4 * 3 + 2)
        var bits: UInt32 = 0
        var bitCount = 0
        for letter in letters {
            let number = numbers[Int(letter)]
            if number == 255 { return nil }
            bits = bits << 6 | UInt32(number)
            bitCount += 6
            if bitCount >= 8 {
                bitCount -= 8
                result.append(UInt8(truncatingIfNeeded: bits >> UInt32(bitCount)))
                bits &= 1 << UInt32(bitCount) - 1
            }
        }
        return bits == 0 ? result : nil
    }
}
