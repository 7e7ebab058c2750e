/// Converts numbers and bytes to and from hexadecimal digits.
public enum Hexadecimal {
    /// The number with leading zeros: two digits for each byte of its type.
    public static func padded(_ number: some FixedWidthInteger & UnsignedInteger, uppercase: Bool = false)
        -> String
    {
        let digits = String(number, radix: 16, uppercase: uppercase)
        return String(repeating: "0", count: number.bitWidth / 4 - digits.utf8.count) + digits
    }

    /// Two lowercase digits for each byte.
    @inlinable
    public static func text(_ bytes: some Collection<UInt8>) -> String {
        var digits = [UInt8](repeating: 0, count: 2 * bytes.count)
        for (index, byte) in bytes.enumerated() {
            digits[2 * index] = digit(byte >> 4)
            digits[2 * index + 1] = digit(byte & 0x0F)
        }
        return String(decoding: digits, as: UTF8.self)
    }

    /// The standard UUID format of 36 characters (RFC 4122).
    public static func uuid(_ number: UInt128) -> String {
        var text: [UInt8] = []
        text.reserveCapacity(36)
        for place in 0..<32 {
            if place == 8 || place == 12 || place == 16 || place == 20 { text.append(UInt8(ascii: "-")) }
            text.append(digit(UInt8(truncatingIfNeeded: number >> (124 - 4 * place)) & 0x0F))
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// The lowercase ASCII digit for a value below 16.
    @inlinable
    public static func digit(_ value: UInt8) -> UInt8 {
        value < 10 ? UInt8(ascii: "0") + value : UInt8(ascii: "a") + (value - 10)
    }

    /// The value of an ASCII digit of either case; nil for any other byte.
    @inlinable
    public static func value(of digit: UInt8) -> UInt8? {
        switch digit {
        case UInt8(ascii: "0")...UInt8(ascii: "9"): digit - UInt8(ascii: "0")
        case UInt8(ascii: "A")...UInt8(ascii: "F"): digit - UInt8(ascii: "A") + 10
        case UInt8(ascii: "a")...UInt8(ascii: "f"): digit - UInt8(ascii: "a") + 10
        default: nil
        }
    }

    /// Whether the byte is an ASCII digit of either case.
    @inlinable
    public static func isDigit(_ byte: UInt8) -> Bool { value(of: byte) != nil }

    /// A byte for each pair of digits; nil if their number is odd or one is invalid.
    @inlinable
    public static func bytes(_ digits: some Collection<UInt8>) -> [UInt8]? {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(digits.count / 2)
        var rest = digits.makeIterator()
        while let first = rest.next() {
            guard let high = value(of: first), let low = rest.next().flatMap(value) else { return nil }
            bytes.append(high << 4 | low)
        }
        return bytes
    }
}
