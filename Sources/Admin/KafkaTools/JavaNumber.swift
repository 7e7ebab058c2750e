extension BinaryFloatingPoint where Self: CustomStringConvertible {
    /// The number as Java prints it: `1024.0`, but `1.048576E7` from ten million on and below a thousandth.
    var javaText: String {
        if isNaN { return "NaN" }
        if sign == .minus { return "-" + magnitude.javaText }
        if isInfinite { return "Infinity" }
        if isZero || (0.001..<1e7).contains(self) { return description }
        let (mantissa, power) = description.pair("e")
        let (whole, fraction) = mantissa.pair(".")
        var digits = (whole + (fraction ?? "")).drop { $0 == "0" }
        let exponent = (power.flatMap { Int($0) } ?? 0) + digits.count - (fraction?.count ?? 0) - 1
        while digits.last == "0" { digits.removeLast() }
        return "\(digits.prefix(1)).\(digits.count > 1 ? digits.dropFirst() : "0")E\(exponent)"
    }
}
