import Base
import Testing
import TextFormats

@Suite("points in time")
struct TimeTextTests {
    /// 2026-01-31T23:59:59Z
    private static let moment: Int64 = 1_769_903_999_000
    private static let midnight: Int64 = 1_769_817_600_000

    @Test(
        "the same moment is read as ISO 8601, log files, date and other programs write it",
        arguments: [
            "2026-01-31T23:59:59Z", "2026-01-31T23:59:59", "2026-01-31 23:59:59", "2026-01-31T23:59:59.000Z",
            "2026-01-31t23:59:59z", "2026-02-01T05:29:59+05:30", "2026-02-01T05:29:59+0530",
            "2026-02-01T04:59:59+05", "2026-01-31T20:59:59-03", "2026-02-01 05:29:59 +0530",
            "20260131T235959Z",
            "2026-01-31 23:59:59,000", "[2026-01-31 23:59:59,000]", "2026/01/31 23:59:59",
            "2026-01-31 23:59:59.000000000 +0000 UTC", "2026-02-01T00:59:59+01:00[Europe/Berlin]",
            "Sat Jan 31 23:59:59 UTC 2026", "Sun Feb  1 00:59:59 CET 2026", "Sat 31 Jan 2026 11:59:59 PM UTC",
            "Sat, 31 Jan 2026 23:59:59 +0000", "Sun, 01 Feb 2026 05:29:59 +0530",
            "Sun Feb 01 2026 00:59:59 GMT+0100 (Central European Standard Time)",
            "31/Jan/2026:23:59:59 +0000",
            "31-Jan-2026 23:59:59", "Saturday, January 31, 2026 11:59:59 PM", "@1769903999", "@1769903999.0",
            "1769903999000", "\u{A0}2026-01-31T23:59:59Z\u{200B}",
        ])
    func absolute(text: String) throws { #expect(try TimeText.milliseconds(text, now: 5) == Self.moment) }

    @Test(
        "fractions, missing parts and the edges of a day",
        arguments: [
            ("2026-01-31", 0), ("2026-01-31T00:00", 0), ("31 Jan 2026", 0), ("2026-01-31T00:00:00.1Z", 100),
            ("2026-01-31T00:00:00,123456789Z", 123), ("2026-01-31 12:00 AM", 0),
            ("2026-01-31 12:30 PM", 45_000_000),
            ("2026-01-31 1:05 am", 3_900_000), ("@1769817600.25", 250),
        ] as [(String, Int64)])
    func parts(text: String, afterMidnight: Int64) throws {
        #expect(try TimeText.milliseconds(text, now: 5) == Self.midnight + afterMidnight)
    }

    @Test(
        "relative times count from now",
        arguments: [
            ("now", 0), ("5m", -300_000), ("-5m", -300_000), ("5 minutes ago", -300_000),
            ("5m ago", -300_000),
            ("now-1h", -3_600_000), ("now - 1h30m", -5_400_000), ("1 day ago", -86_400_000), ("+10s", 10_000),
            ("in 10 seconds", 10_000), ("now+10s", 10_000),
        ] as [(String, Int64)])
    func relative(text: String, difference: Int64) throws {
        #expect(try TimeText.milliseconds(text, now: Self.moment) == Self.moment + difference)
        #expect(CalendarTime.milliseconds(text) == nil)
    }

    @Test(
        "what is no time, or could be several, is refused with the reason",
        arguments: [
            ("", "a time such as"), ("soon", "a time such as"), ("2026-01-31T", "a time such as"),
            ("2026-02-30", "there is no such date"), ("2026-13-01", "there is no such date"),
            ("2026-01-31T24:00", "a time such as"), ("2026-01-31T23:60", "a time such as"),
            ("01/02/2026", "write 2026-01-31"), ("31.01.2026 10:00", "write 2026-01-31"),
            ("Jan 31 23:59:59", "the year is missing"), ("23:59", "the date is missing"),
            ("Sat Jan 31 23:59:59 IST 2026", "called IST; write +05:30 or +02:00 or +01:00"),
            ("Sat Jan 31 23:59:59 CST 2026", "called CST; write -06:00 or +08:00"),
            ("2 months ago", "months differ in length"), ("2026-01-31 13:00 PM", "a time such as"),
            ("2026-01-31T23:59:59Q", "a time such as"), ("2026-01-31 2026-01-31", "a time such as"),
            ("999999999999d ago", "more than the largest value"),
        ])
    func refused(text: String, reason: String) {
        let error = #expect(throws: QuantityError.self) { try TimeText.milliseconds(text, now: 0) }
        #expect(error?.description.contains(reason) == true, "\(String(describing: error))")
    }

    @Test("every time is read as it is written")
    func roundTrips() throws {
        var generator = SeededGenerator(seed: 9)
        for _ in 0..<2000 {
            let time = Int64(generator.next() % 250_000_000_000_000) - 60_000_000_000_000
            let text = try #require(CalendarTime.text(ofMilliseconds: time))
            #expect(try TimeText.milliseconds(text, now: 0) == time, "\(text)")
        }
    }
}
