internal import Base

/// Points in time as people type or copy them, in milliseconds since 1970:
///
///     1700000000000                        milliseconds; @1700000000 has seconds
///     2026-01-31  2026-01-31T23:59:59Z     ISO 8601; zones as +0530 and +05, too
///     2026-01-31 23:59:59,123              log files, also in brackets and with slashes
///     Sat Jan 31 23:59:59 CET 2026         date; Sat, 31 Jan 2026 23:59:59 +0100; 31/Jan/2026:23:59:59 +0100
///     5m  5 minutes ago  now  now-1h       from now on backwards; +5m and in 5 minutes: forwards
///
/// Times without a zone are in UTC. What several people would read in several ways is refused.
public enum TimeText {
    static let expected =
        "a time such as 2026-01-31T23:59:59Z, 5m for five minutes ago, or milliseconds since 1970"

    /// - Parameter now: milliseconds since 1970, for times that are relative.
    public static func milliseconds(_ text: String, now: Int64) throws(QuantityError) -> Int64 {
        if let number = Int64(text) { return number }
        var typed = try TypedText(text, expected: expected)
        if typed.consumeCharacter("@") { return try seconds(typed) }
        if let difference = try difference(typed) {
            let (time, overflows) = now.addingReportingOverflow(difference)
            if overflows { throw .tooLarge(limit: "\(Int64.max) ms") }
            return time
        }
        return try calendarTime(typed).milliseconds
    }

    /// Reads a date with or without a time, not one that is relative to now.
    static func calendarTime(_ text: TypedText) throws(QuantityError) -> WrittenTime {
        var reader = CalendarTimeReader(text: text)
        return try reader.read()
    }

    /// Seconds since 1970, as `date +%s` prints them, perhaps with a fraction.
    private static func seconds(_ text: TypedText) throws(QuantityError) -> Int64 {
        var text = text
        let isNegative = text.consumeCharacter("-")
        guard let number = try DecimalNumber.parse(from: &text), text.isEmpty else {
            throw .malformed(expected: expected)
        }
        guard let milliseconds = number.multiplied(by: 1000) else {
            throw .tooLarge(limit: "\(Int64.max) ms")
        }
        return isNegative ? -milliseconds : milliseconds
    }

    /// Milliseconds from now; nil for text that is not relative to now.
    private static func difference(_ text: TypedText) throws(QuantityError) -> Int64? {
        var text = text
        var sign: Int64 = -1
        var isRelative = text.accept(word: "now")
        text.skipSpaces()
        if isRelative && text.isEmpty { return 0 }
        if text.consumeCharacter("+") || (!isRelative && text.accept(word: "in")) {
            (sign, isRelative) = (1, true)
        } else if text.consumeCharacter("-") {
            isRelative = true
        }
        text.skipSpaces()
        if text.rest.reversed().starts(with: " ago".utf8.reversed()) {
            if sign > 0 { throw .malformed(expected: expected) }
            text.rest.removeLast(4)
            isRelative = true
        }
        do throws(QuantityError) {
            return sign * (try DurationText.nanoseconds(text) / 1_000_000)
        } catch {
            if isRelative { throw error }
            // `5 fortnights` is neither; a calendar's time has other words.
            return nil
        }
    }
}

/// Reads the parts of a date, a time and a zone, in any order that cannot be mistaken.
private struct CalendarTimeReader {
    var text: TypedText
    private var year: Int64?
    private var month: Int64?
    private var day: Int64?
    /// Milliseconds since midnight.
    private var time: Int64?
    private var extraNanoseconds: Int64 = 0
    private var isAfternoon: Bool?
    /// Minutes east of Greenwich.
    private var zone: Int64?

    init(text: TypedText) {
        self.text = text
        // Kafka's log files have times in brackets.
        if self.text.consumeCharacter("["), self.text.rest.last == UInt8(ascii: "]") {
            self.text.rest.removeLast()
        }
    }

    private var malformed: QuantityError { .malformed(expected: TimeText.expected) }

    mutating func read() throws(QuantityError) -> WrittenTime {
        while let next = text.next {
            if TypedText.isDigit(next) {
                try takeNumber()
            } else if next == UInt8(ascii: "+") || next == UInt8(ascii: "-") && time != nil {
                try takeOffset()
            } else if TypedText.isLetter(next) {
                try takeWord(text.takeLetters())
            } else if next == UInt8(ascii: "(") || next == UInt8(ascii: "[") {
                // The zone's name in words: JavaScript and Java add it to the offset.
                guard zone != nil else { throw malformed }
                text.rest = []
            } else {
                // Separators: `31-Jan-2026`, `31/Jan/2026:23:59`, `Sat, 31 Jan`.
                guard " ,-/:".utf8.contains(next) else { throw malformed }
                text.rest.removeFirst()
            }
        }
        return try combined()
    }

    private func combined() throws(QuantityError) -> WrittenTime {
        guard let month, let day else {
            throw time == nil ? malformed : .incompleteTime(reason: "the date is missing")
        }
        guard let year else { throw .incompleteTime(reason: "the year is missing") }
        guard let start = CalendarTime.milliseconds(year: year, month: month, day: day) else {
            throw .incompleteTime(reason: "there is no such date")
        }
        var time = time ?? 0
        if let isAfternoon {
            guard self.time != nil, (3_600_000..<13 * 3_600_000).contains(time) else { throw malformed }
            // 12 AM is midnight, 12 PM is noon.
            time = time % (12 * 3_600_000) + (isAfternoon ? 12 * 3_600_000 : 0)
        }
        return WrittenTime(
            localMilliseconds: start + time, extraNanoseconds: extraNanoseconds, zoneMinutes: zone ?? 0)
    }

    /// Takes the next number: a year, a day, a whole date, or a time.
    private mutating func takeNumber() throws(QuantityError) {
        let digits = text.takeDigits()
        let isSeparated = text.afterNext.map(TypedText.isDigit) ?? false
        switch (digits.count, text.next) {
        case (4, UInt8(ascii: "-")?) where isSeparated && year == nil,
            (4, UInt8(ascii: "/")?) where isSeparated && year == nil:
            year = number(digits)
            text.rest.removeFirst()
            try takeMonthAndDay()
        case (8, UInt8(ascii: "t")?) where isSeparated && year == nil:
            (year, month, day) = (
                number(digits.prefix(4)), number(digits.dropFirst(4).prefix(2)), number(digits.suffix(2))
            )
            text.rest.removeFirst()
            try takeTime(text.takeDigits())
        case (1...2, UInt8(ascii: ":")?) where isSeparated && time == nil: try takeTime(digits)
        case (4, _) where year == nil: year = number(digits)
        case (1...2, UInt8(ascii: "/")?) where isSeparated, (1...2, UInt8(ascii: ".")?) where isSeparated,
            (1...2, UInt8(ascii: "-")?) where isSeparated:
            throw .incompleteTime(
                reason: "a day and a month in numbers can be mistaken for each other; write 2026-01-31")
        case (1...2, _) where day == nil: day = number(digits)
        default: throw malformed
        }
    }

    /// Takes the part behind the year of an ISO date, and the T that leads to the time.
    private mutating func takeMonthAndDay() throws(QuantityError) {
        let month = text.takeDigits()
        guard month.count <= 2, text.consumeCharacter("-") || text.consumeCharacter("/"), self.month == nil,
            day == nil
        else {
            throw malformed
        }
        let day = text.takeDigits()
        guard (1...2).contains(day.count) else { throw malformed }
        (self.month, self.day) = (number(month), number(day))
        if text.next == UInt8(ascii: "t"), text.afterNext.map(TypedText.isDigit) ?? false {
            text.rest.removeFirst()
            try takeTime(text.takeDigits())
        }
    }

    /// Takes `23:59`, `23:59:59` or `23:59:59.123`; `2359` and `235959` as well, where a T stood before them.
    /// - Parameter first: the digits before the first colon.
    private mutating func takeTime(_ first: ArraySlice<UInt8>) throws(QuantityError) {
        guard time == nil else { throw malformed }
        var parts: [ArraySlice<UInt8>] = []
        if first.count > 2 {
            parts = stride(from: first.startIndex, to: first.endIndex, by: 2).map {
                first[$0..<min($0 + 2, first.endIndex)]
            }
        } else {
            parts = [first]
            while parts.count < 3, text.consumeCharacter(":") { parts.append(text.takeDigits()) }
        }
        let numbers = parts.map(number)
        guard (2...3).contains(parts.count), parts.dropFirst().allSatisfy({ $0.count == 2 }), numbers[0] < 24,
            numbers.dropFirst().allSatisfy({ $0 < 60 })
        else { throw malformed }
        var time = (numbers[0] * 60 + numbers[1]) * 60_000 + (parts.count == 3 ? numbers[2] * 1000 : 0)
        let isFraction = text.afterNext.map(TypedText.isDigit) ?? false
        if parts.count == 3, isFraction, text.consumeCharacter(".") || text.consumeCharacter(",") {
            let fraction = text.takeDigits()
            guard fraction.count <= 9 else { throw malformed }
            let padded: [UInt8] = Array(fraction) + "00000000".utf8
            time += number(padded[..<3])
            extraNanoseconds = number(padded[3..<9])
        }
        self.time = time
    }

    /// Takes the offset of a zone: `+05:30`, `+0530`, `+05`, `-3`.
    private mutating func takeOffset() throws(QuantityError) {
        let isWest = text.consumeCharacter("-")
        if !isWest { _ = text.consumeCharacter("+") }
        var hours = text.takeDigits()
        var minutes: ArraySlice<UInt8> = []
        if hours.count > 2 {
            (hours, minutes) = (hours.dropLast(2), hours.suffix(2))
        } else if text.consumeCharacter(":") {
            minutes = text.takeDigits()
            if minutes.count != 2 { throw malformed }
        }
        // `GMT+0100` has a zone already, which is zero.
        guard (1...2).contains(hours.count), number(hours) < 24, number(minutes) < 60, (zone ?? 0) == 0 else {
            throw malformed
        }
        zone = (isWest ? -1 : 1) * (number(hours) * 60 + number(minutes))
    }

    private static let months = [
        "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
    ]
    private static let monthNames = [
        "january", "february", "march", "april", "may", "june", "july", "august", "september", "october",
        "november", "december",
    ]
    private static let weekdays = [
        "mon", "tue", "wed", "thu", "fri", "sat", "sun", "monday", "tuesday", "wednesday", "thursday",
        "friday",
        "saturday", "sunday",
    ]

    private mutating func takeWord(_ word: String) throws(QuantityError) {
        if let place = Self.months.firstIndex(of: word) ?? Self.monthNames.firstIndex(of: word), month == nil
        {
            month = Int64(place + 1)
        } else if word == "am" || word == "pm", isAfternoon == nil {
            isAfternoon = word == "pm"
        } else if Self.weekdays.contains(word) {
            return
        } else {
            switch ZoneName.meaning(word) {
            case .offset(let minutes) where time != nil:
                // Go writes `+0100 CET`.
                if zone == nil { zone = minutes }
            case .ambiguous(let offsets) where zone == nil:
                throw .incompleteTime(
                    reason:
                        "several time zones are called \(word.uppercased()); write "
                        + "\(offsets.joined(separator: " or "))"
                )
            case .ambiguous: return
            default: throw malformed
            }
        }
    }

    private func number(_ digits: ArraySlice<UInt8>) -> Int64 {
        digits.reduce(0) { $0 * 10 + Int64($1 - UInt8(ascii: "0")) }
    }
}
