/// A decimal number as people write it, without rounding: `digits` divided by ten to the power of
/// `fractionDigits`.
///
/// Read are `4096`, `1.5`, `1,5`, `.5`, `1e9` and groups of three digits: `1,048,576`, `1 048 576`,
/// `1_048_576`. `1,500` is refused, because it means 1500 to some and 1.5 to others.
struct DecimalNumber {
    private(set) var digits: Int128
    private(set) var fractionDigits: Int

    /// More digits than a number of 64 bits has, with room for a fraction.
    private static let maximumDigitCount = 30

    /// Takes a number from the beginning of `text`.
    /// - Returns: nil where none begins there.
    static func parse(from text: inout TypedText) throws(QuantityError) -> DecimalNumber? {
        guard let first = text.next else { return nil }
        let startsWithPoint = first == UInt8(ascii: ".") && text.afterNext.map(TypedText.isDigit) ?? false
        guard TypedText.isDigit(first) || startsWithPoint else { return nil }
        var groups = [text.takeDigits()]
        var separators: [UInt8] = []
        while let separator = text.next, isSeparator(separator, before: text, after: groups) {
            text.rest.removeFirst()
            if separator == UInt8(ascii: "_") {
                groups[groups.count - 1] += text.takeDigits()
            } else {
                separators.append(separator)
                groups.append(text.takeDigits())
            }
        }
        var number = try DecimalNumber(groups, separators)
        try number.takeExponent(&text)
        return number
    }

    /// Whether what is next belongs to the number: a space only stands between groups of three digits.
    private static func isSeparator(
        _ byte: UInt8, before text: TypedText, after groups: [ArraySlice<UInt8>]
    ) -> Bool {
        let next = text.rest.dropFirst().prefix(while: TypedText.isDigit)
        if next.isEmpty { return false }
        switch byte {
        case UInt8(ascii: "."), UInt8(ascii: ","), UInt8(ascii: "_"), UInt8(ascii: "'"): return true
        case 0x20:
            return next.count == 3 && groups[0].count <= 3 && groups.dropFirst().allSatisfy { $0.count == 3 }
        default: return false
        }
    }

    private init(_ groups: [ArraySlice<UInt8>], _ separators: [UInt8]) throws(QuantityError) {
        let text = groups.map { String(decoding: $0, as: UTF8.self) }
        let hasFraction = try Self.endsWithFraction(text, separators)
        let all = text.joined()
        guard all.utf8.count <= Self.maximumDigitCount, let digits = Int128(all) else {
            throw .tooLarge(limit: "\(Int64.max)")
        }
        self.digits = digits
        fractionDigits = hasFraction ? groups[groups.count - 1].count : 0
    }

    /// Whether the last separator is a decimal point, and not one between thousands.
    private static func endsWithFraction(_ groups: [String], _ separators: [UInt8]) throws(QuantityError)
        -> Bool
    {
        guard let last = separators.last else { return false }
        let points = [UInt8(ascii: "."), UInt8(ascii: ",")]
        /// Groups of three digits with the same separator between them.
        func areThousands(_ count: Int) -> Bool {
            (1...3).contains(groups[0].utf8.count) && groups[0] != "0"
                && groups[1..<count].allSatisfy { $0.utf8.count == 3 }
                && Set(separators.prefix(count - 1)).count <= 1
        }
        if separators.count == 1 && points.contains(last) {
            if last == UInt8(ascii: ",") && areThousands(2) {
                throw .ambiguous(groups.joined(), or: groups.joined(separator: "."))
            }
            return true
        }
        if areThousands(groups.count) { return false }
        if points.contains(last), !separators.dropLast().contains(last), areThousands(groups.count - 1) {
            return true
        }
        throw .malformed(expected: "a number without separators, such as \(groups.joined())")
    }

    /// The part behind the `e` of `1e9`.
    private mutating func takeExponent(_ text: inout TypedText) throws(QuantityError) {
        guard text.next == UInt8(ascii: "e") else { return }
        var rest = text
        rest.rest.removeFirst()
        let isNegative = rest.consumeCharacter("-")
        if !isNegative { _ = rest.consumeCharacter("+") }
        let digits = rest.takeDigits()
        if digits.isEmpty { return }
        text = rest
        guard let exponent = Int(String(decoding: digits, as: UTF8.self)), exponent <= Self.maximumDigitCount
        else { throw .tooLarge(limit: "\(Int64.max)") }
        fractionDigits += isNegative ? exponent : -exponent
        while fractionDigits < 0 {
            let (product, overflows) = self.digits.multipliedReportingOverflow(by: 10)
            if overflows { throw .tooLarge(limit: "\(Int64.max)") }
            self.digits = product
            fractionDigits += 1
        }
    }

    var isZero: Bool { digits == 0 }

    /// Nil for a number with a fraction.
    var whole: Int64? {
        var (rest, places) = (digits, fractionDigits)
        while places > 0 {
            if rest % 10 != 0 { return nil }
            rest /= 10
            places -= 1
        }
        return Int64(exactly: rest)
    }

    /// The number times `factor`, rounded to a whole one; nil where that is beyond 64 bits.
    func multiplied(by factor: Int64) -> Int64? {
        var (product, overflows) = digits.multipliedReportingOverflow(by: Int128(factor))
        if overflows { return nil }
        for place in 0..<fractionDigits {
            // Rounded once, at the last place, so that 0.49 does not become 1.
            product = place == fractionDigits - 1 ? (product + 5) / 10 : product / 10
        }
        return Int64(exactly: product)
    }
}

/// Whole numbers as people write them.
public enum WholeNumberText {
    /// Reads `10`, `-1`, `10_000`, `1,000,000`, `1e6`. Nil for anything else, and for what 64 bits do not
    /// hold.
    public static func parse(_ text: String) -> Int? {
        if let number = Int(text) { return number }
        guard var typed = try? TypedText(text, expected: "") else { return nil }
        let isNegative = typed.consumeCharacter("-")
        guard let number = try? DecimalNumber.parse(from: &typed), typed.isEmpty, let whole = number.whole
        else {
            return nil
        }
        return Int(isNegative ? -whole : whole)
    }
}
