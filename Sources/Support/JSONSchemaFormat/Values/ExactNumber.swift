internal import Base
internal import SchemaFormat

/// A JSON number as an integer times a power of ten.
struct DecimalDigits: Equatable {
    /// False for zero.
    let isNegative: Bool
    /// ASCII digits without leading zeros, so zero has none.
    var digits: [UInt8] = []
    var exponent = 0

    /// Nil if the exponent does not fit into 32 bits, which keeps all sums of exponents from overflowing.
    init?(_ written: String) {
        var rest = written.utf8[...]
        var isFraction = false
        while let byte = rest.popFirst(), byte != UInt8(ascii: "e"), byte != UInt8(ascii: "E") {
            if byte == UInt8(ascii: ".") { isFraction = true }
            guard byte >= UInt8(ascii: "0") else { continue }
            if isFraction { exponent -= 1 }
            if byte != UInt8(ascii: "0") || !digits.isEmpty { digits.append(byte) }
        }
        isNegative = written.utf8.first == UInt8(ascii: "-") && !digits.isEmpty
        if rest.isEmpty { return }
        guard let power = Int32(Substring(rest)) else { return nil }
        exponent += Int(power)
    }
}

/// A number with all its digits. In binary floating point, 19.99 would not be a multiple of 0.01.
struct ExactNumber: Comparable, CustomStringConvertible {
    /// Ten times a remainder must fit into 128 bits.
    static let divisorDigitCount = 37

    /// It has no trailing zeros, so that equal numbers have equal parts.
    private let parts: DecimalDigits
    private let written: String

    init(_ written: String, budget: Budget) throws(SchemaError) {
        try budget.spend(1 + written.utf8.count / 2)
        guard var parts = DecimalDigits(written) else {
            throw .beyondLimit("the exponent of the number \(quotedText(written)) has more than 32 bits")
        }
        while parts.digits.last == UInt8(ascii: "0") {
            parts.digits.removeLast()
            parts.exponent += 1
        }
        if parts.digits.isEmpty { parts.exponent = 0 }
        self.parts = parts
        self.written = written
    }

    var sign: Int { parts.isNegative ? -1 : min(1, digitCount) }
    var isWhole: Bool { parts.exponent >= 0 }
    var digitCount: Int { parts.digits.count }
    var description: String { written.utf8.count > 80 ? "\(written.prefix(80))..." : written }

    /// A text that only equal numbers share.
    var fingerprint: String {
        "\(parts.isNegative ? "-" : "")\(String(decoding: parts.digits, as: UTF8.self))e\(parts.exponent)"
    }

    static func == (left: Self, right: Self) -> Bool { left.parts == right.parts }

    static func < (left: Self, right: Self) -> Bool {
        if left.sign != right.sign { return left.sign < right.sign }
        return left.sign < 0 ? right.isNearerToZero(than: left) : left.isNearerToZero(than: right)
    }

    private func isNearerToZero(than other: Self) -> Bool {
        let (order, otherOrder) = (digitCount + parts.exponent, other.digitCount + other.parts.exponent)
        if order != otherOrder { return order < otherOrder }
        return parts.digits.lexicographicallyPrecedes(other.parts.digits)
    }

    /// - Parameter divisor: a positive number of at most `divisorDigitCount` digits.
    func isMultiple(of divisor: Self, budget: Budget) throws(SchemaError) -> Bool {
        if sign == 0 { return true }
        // Each zero adds the factors 2 and 5, and a divisor has fewer than four of either for each digit.
        let zeroCount = min(parts.exponent - divisor.parts.exponent, 4 * divisor.digitCount)
        if zeroCount < 0 { return false }
        try budget.spend(zeroCount / 4)
        var modulus: UInt128 = 0
        for digit in divisor.parts.digits { modulus = modulus * 10 + UInt128(digit & 0xF) }
        var remainder: UInt128 = 0
        for digit in parts.digits { remainder = (remainder * 10 + UInt128(digit & 0xF)) % modulus }
        for _ in 0..<zeroCount { remainder = remainder * 10 % modulus }
        return remainder == 0
    }
}
