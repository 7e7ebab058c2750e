internal import TextFormats

/// The logical types for dates, times of day and timestamps, which count units since 1970 or since midnight.
public struct TimeType: Sendable, Equatable {
    private enum Form {
        case date, timeOfDay, timestamp, localTimestamp
    }

    private let form: Form
    private let fractionDigitCount: Int

    private static let millisecond: Int128 = 1_000_000
    private static let day: Int128 = 86_400_000_000_000

    init?(_ name: String, of kind: AvroType.Kind) {
        switch (name, kind) {
        case ("date", .int): (form, fractionDigitCount) = (.date, 0)
        case ("time-millis", .int): (form, fractionDigitCount) = (.timeOfDay, 3)
        case ("time-micros", .long): (form, fractionDigitCount) = (.timeOfDay, 6)
        case ("timestamp-millis", .long): (form, fractionDigitCount) = (.timestamp, 3)
        case ("timestamp-micros", .long): (form, fractionDigitCount) = (.timestamp, 6)
        case ("timestamp-nanos", .long): (form, fractionDigitCount) = (.timestamp, 9)
        case ("local-timestamp-millis", .long): (form, fractionDigitCount) = (.localTimestamp, 3)
        case ("local-timestamp-micros", .long): (form, fractionDigitCount) = (.localTimestamp, 6)
        case ("local-timestamp-nanos", .long): (form, fractionDigitCount) = (.localTimestamp, 9)
        default: return nil
        }
    }

    public var unitNanoseconds: Int128 {
        switch fractionDigitCount {
        case 0: Self.day
        case 3: Self.millisecond
        case 6: 1_000
        default: 1
        }
    }

    var expectation: String { "a time such as \(text(of: 0) ?? ""), or its number" }

    /// Nil outside the years 0 to 9999, and for a time of day outside a day.
    func text(of number: Int64) -> String? {
        let nanoseconds = Int128(number) * unitNanoseconds
        guard includes(nanoseconds), let milliseconds = Self.count(of: Self.millisecond, in: nanoseconds),
            let calendar = CalendarTime.text(ofMilliseconds: milliseconds)
        else { return nil }
        let rest = nanoseconds - Int128(milliseconds) * Self.millisecond
        let precise = calendar.dropLast() + String(Int(Self.millisecond + rest)).dropFirst()
        let local = precise.dropLast(9 - fractionDigitCount)
        switch form {
        case .date: return String(local.prefix { $0 != "T" })
        case .timeOfDay: return String(local.drop { $0 != "T" }.dropFirst())
        case .timestamp: return local + "Z"
        case .localTimestamp: return String(local)
        }
    }

    /// A timestamp is converted to UTC. The other types have no zone, and keep the date and time as written.
    func number(of text: String) -> Int64? {
        guard let time = WrittenTime(form == .timeOfDay ? "1970-01-01T" + text : text) else { return nil }
        let milliseconds = Int128(form == .timestamp ? time.milliseconds : time.localMilliseconds)
        return number(ofNanoseconds: milliseconds * Self.millisecond + Int128(time.extraNanoseconds))
    }

    /// Rounds down to the unit.
    func number(ofNanoseconds nanoseconds: Int128) -> Int64? {
        includes(nanoseconds) ? Self.count(of: unitNanoseconds, in: nanoseconds) : nil
    }

    private func includes(_ nanoseconds: Int128) -> Bool {
        form != .timeOfDay || (0..<Self.day).contains(nanoseconds)
    }

    private static func count(of unit: Int128, in nanoseconds: Int128) -> Int64? {
        let (quotient, remainder) = nanoseconds.quotientAndRemainder(dividingBy: unit)
        return Int64(exactly: remainder < 0 ? quotient - 1 : quotient)
    }
}
