internal import Base

/// Numbers as text for people.
public enum DecimalText {
    /// The value rounded to `fractionDigits` (0 ... 9) places after the point. Beyond 10^15 in scientific
    /// notation.
    public static func format(_ value: Double, fractionDigits: Int) -> String {
        invariant((0...9).contains(fractionDigits), "\(fractionDigits) digits after the point")
        guard value.isFinite, value.magnitude < 1e15 else { return value.description }
        var scale: UInt64 = 1
        for _ in 0..<fractionDigits { scale *= 10 }
        let whole = UInt64(value.magnitude)
        var units = whole
        var fraction = UInt64(((value.magnitude - Double(whole)) * Double(scale)).rounded())
        if fraction == scale {
            units += 1
            fraction = 0
        }
        let sign = value < 0 && (units > 0 || fraction > 0) ? "-" : ""
        if fractionDigits == 0 { return "\(sign)\(units)" }
        let digits = String(fraction)
        return "\(sign)\(units)." + String(repeating: "0", count: fractionDigits - digits.count) + digits
    }

    /// The value with so many digits in all, but never fewer than stand before the point: 3 gives 0.123,
    /// 1.25, 12.5, 1250.
    public static func format(_ value: Double, significantDigits: Int) -> String {
        // Places before the point, counted on the rounded value so that 9.999 becomes 10.0 and not 10.00.
        var before = 1
        var bound = 10.0
        while before < significantDigits && value.magnitude >= bound - 0.5 * bound / power(significantDigits)
        {
            before += 1
            bound *= 10
        }
        return format(value, fractionDigits: max(0, significantDigits - before))
    }

    /// A whole number with a thin separator every three digits: `1,234,567`.
    public static func grouped(_ value: Int64) -> String {
        let digits = Array(String(value.magnitude))
        var result = value < 0 ? "-" : ""
        for (place, digit) in digits.enumerated() {
            if place > 0 && (digits.count - place) % 3 == 0 { result.append(",") }
            result.append(digit)
        }
        return result
    }

    private static func power(_ exponent: Int) -> Double {
        var result = 1.0
        for _ in 0..<exponent { result *= 10 }
        return result
    }
}
