/// An exact decimal number: its digits times a power of ten.
struct ScaledDigits {
    let isNegative: Bool
    /// Values from 0 to 9, without zeros at either end. Zero has no digits.
    let digits: [UInt8]
    let exponent: Int

    /// Reads a number such as `-12.30` or `1e+20`.
    init?(_ text: String) {
        var rest = Array(text.utf8)[...]
        isNegative = rest.first == UInt8(ascii: "-")
        if isNegative { rest.removeFirst() }
        var exponent = 0
        if let mark = rest.firstIndex(where: { $0 | 0x20 == UInt8(ascii: "e") }) {
            guard let power = Int32(String(decoding: rest[(mark + 1)...], as: UTF8.self)) else { return nil }
            exponent = Int(power)
            rest = rest[..<mark]
        }
        if let point = rest.firstIndex(of: UInt8(ascii: ".")) {
            exponent -= rest.endIndex - point - 1
            rest.remove(at: point)
        }
        var digits: [UInt8] = rest.map { $0 &- UInt8(ascii: "0") }
        guard !digits.isEmpty, digits.allSatisfy({ $0 < 10 }) else { return nil }
        while digits.last == 0 {
            digits.removeLast()
            exponent += 1
        }
        self.digits = Array(digits.drop { $0 == 0 })
        self.exponent = digits.isEmpty ? 0 : exponent
    }

    /// The digits of the number times `10^scale`; nil if a fraction is left, or if they are too many.
    func wholeDigits(scale: Int, maximumCount: Int) -> [UInt8]? {
        if digits.isEmpty { return [] }
        let zeroCount = exponent + scale
        guard zeroCount >= 0, digits.count + zeroCount <= maximumCount else { return nil }
        return digits + repeatElement(0, count: zeroCount)
    }

    var integer: Int64? {
        guard let digits = wholeDigits(scale: 0, maximumCount: 19) else { return nil }
        let magnitude: Int128 = digits.reduce(0) { 10 * $0 + Int128($1) }
        return Int64(exactly: isNegative ? -magnitude : magnitude)
    }
}
