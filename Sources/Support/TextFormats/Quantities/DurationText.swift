internal import Base

/// Lengths of time as people write them: `250us`, `10s`, `1.5 hours`, `1h30m`, `7d`, and ISO 8601's
/// `PT1H30M`.
public enum DurationText {
    /// Names of units in lower case, with their nanoseconds. `µs` is read as `us`.
    private static let units: [String: Int64] = {
        let names: [(Int64, [String])] = [
            (1, ["ns", "nanosecond", "nanoseconds"]), (1000, ["us", "microsecond", "microseconds"]),
            (1_000_000, ["ms", "msec", "msecs", "milli", "millis", "millisecond", "milliseconds"]),
            (second, ["s", "sec", "secs", "second", "seconds"]),
            (60 * second, ["m", "min", "mins", "minute", "minutes"]),
            (3600 * second, ["h", "hr", "hrs", "hour", "hours"]), (86_400 * second, ["d", "day", "days"]),
            (7 * 86_400 * second, ["w", "week", "weeks"]),
        ]
        var units: [String: Int64] = [:]
        for (nanoseconds, words) in names { for word in words { units[word] = nanoseconds } }
        return units
    }()
    private static let second: Int64 = 1_000_000_000

    private static let expected = "a time with its unit such as 250us, 10s or 14d"
    private static let largest = "\(Int64.max / second / 86_400) days"

    /// Nil for text that `read` refuses.
    public static func parse(_ text: String) -> Duration? { try? read(text) }

    /// Reads one or several numbers with their units, the largest unit first; 0 needs none.
    public static func read(_ text: String) throws(QuantityError) -> Duration {
        .nanoseconds(try nanoseconds(TypedText(text, expected: expected)))
    }

    /// Reads a length of time that is counted in whole units, such as milliseconds. A plain number counts
    /// these units.
    ///
    /// - Parameters:
    ///   - nanoseconds: of one unit.
    ///   - name: the unit's name in a message, plural.
    public static func count(_ text: String, of nanoseconds: Int64, _ name: String) throws(QuantityError)
        -> Int64
    {
        if let plain = WholeNumberText.parse(text) { return Int64(plain) }
        let total = try self.nanoseconds(TypedText(text, expected: expected))
        if total % nanoseconds == 0 { return total / nanoseconds }
        throw .notWhole(unit: name, below: total / nanoseconds, above: total / nanoseconds + 1)
    }

    static func nanoseconds(_ text: TypedText) throws(QuantityError) -> Int64 {
        var text = text
        if text.consumeCharacter("p") { return try nanoseconds(ofISO: text) }
        var total: Int64 = 0
        var lastUnit = Int64.max
        repeat {
            let start = text.rest
            guard let number = try DecimalNumber.parse(from: &text) else {
                throw .malformed(expected: expected)
            }
            let digits = String(decoding: start.dropLast(text.rest.count), as: UTF8.self)
            text.skipSpaces()
            let name = text.takeLetters()
            if name.isEmpty {
                guard text.isEmpty else { throw .malformed(expected: expected) }
                if number.isZero && lastUnit == .max { return 0 }
                throw .missingUnit(
                    examples: lastUnit == 3600 * second ? "\(digits)m" : "\(digits)s or \(digits)ms")
            }
            guard let unit = units[name] else { throw unknownUnit(name) }
            guard unit < lastUnit else { throw .malformed(expected: expected) }
            lastUnit = unit
            let sum = number.multiplied(by: unit).map { total.addingReportingOverflow($0) }
            guard let sum, !sum.overflow else { throw .tooLarge(limit: largest) }
            total = sum.partialValue
            _ = text.consumeCharacter(",")
            text.skipSpaces()
        } while !text.isEmpty
        return total
    }

    /// What follows the P of `PT1H30M`, `P7D` or `P1DT12H`, as Java writes lengths of time.
    private static func nanoseconds(ofISO text: TypedText) throws(QuantityError) -> Int64 {
        let parts = text.rest.split(separator: UInt8(ascii: "t"), omittingEmptySubsequences: false)
        guard parts.count <= 2, parts.contains(where: { !$0.isEmpty }) else {
            throw .malformed(expected: expected)
        }
        // An M before the T is months.
        if parts[0].contains(UInt8(ascii: "m")) { throw unknownUnit("month") }
        var total: Int64 = 0
        for part in parts where !part.isEmpty {
            var some = text
            some.rest = part
            let (sum, overflows) = total.addingReportingOverflow(try nanoseconds(some))
            if overflows { throw .tooLarge(limit: largest) }
            total = sum
        }
        return total
    }

    private static func unknownUnit(_ name: String) -> QuantityError {
        if ["mo", "mon", "month", "months"].contains(name) {
            return .unknownUnit(name, remedy: "months differ in length, write 30d")
        }
        if ["y", "yr", "yrs", "year", "years"].contains(name) {
            return .unknownUnit(name, remedy: "years differ in length, write 365d")
        }
        return .unknownUnit(name, remedy: "use ms, s, m, h or d")
    }

    /// Nanoseconds with three digits and the unit that keeps them between 1 and 1000: `1.25 ms`. From a
    /// minute on minutes and seconds, `3m 05s`, then hours and minutes, `2h 15m`.
    public static func format(nanoseconds: UInt64) -> String {
        switch nanoseconds {
        case 0..<1000: return "\(nanoseconds) ns"
        case 1000..<999_500: return scaled(nanoseconds, 1000, "us")
        case 999_500..<999_500_000: return scaled(nanoseconds, 1_000_000, "ms")
        case 999_500_000..<59_950_000_000: return scaled(nanoseconds, 1_000_000_000, "s")
        default: break
        }
        let seconds = nanoseconds.addingSaturated(500_000_000) / 1_000_000_000
        let hours = seconds / 3600
        if hours > 0 { return "\(hours)h \(twoDigits(seconds / 60 % 60))m" }
        return "\(seconds / 60)m \(twoDigits(seconds % 60))s"
    }

    private static func scaled(_ nanoseconds: UInt64, _ unit: Double, _ name: String) -> String {
        "\(DecimalText.format(Double(nanoseconds) / unit, significantDigits: 3)) \(name)"
    }

    private static func twoDigits(_ value: UInt64) -> String { value < 10 ? "0\(value)" : "\(value)" }
}
