import Base
import Testing
import TextFormats

@Suite("sizes, lengths of time and numbers")
struct QuantityTextTests {
    @Test(
        "byte counts are read as Kafka, Kubernetes and people write them",
        arguments: [
            ("0", 0), ("4096", 4096), ("1B", 1), ("64KiB", 65536), ("64 kib", 65536), ("64k", 65536),
            ("1KB", 1000), ("3MiB", 3 << 20), ("2GB", 2_000_000_000), ("1TiB", 1 << 40),
            ("9223372036854775807", .max), ("1Gi", 1 << 30), ("500Mi", 500 << 20), ("64Ki", 65536),
            ("2Ti", 2 << 40), ("1Pi", 1 << 50), ("1.5 GB", 1_500_000_000), ("1.5GiB", 1_610_612_736),
            ("0.5KiB", 512), (".5 KiB", 512), ("1,5 GB", 1_500_000_000), ("1e9", 1_000_000_000),
            ("129e6", 129_000_000), ("1,048,576", 1_048_576), ("1_048_576", 1_048_576),
            ("1 048 576 bytes", 1_048_576), ("10 megabytes", 10_000_000), ("1 gibibyte", 1 << 30),
            ("1.50 GiB", 1_610_612_736), (" 64KiB ", 65536), ("64\u{A0}KiB", 65536),
            ("1,024.5 KiB", 1_049_088),
            ("1.048.576", 1_048_576), ("0.1 GiB", 107_374_182),
        ] as [(String, Int64)])
    func byteCounts(text: String, byteCount: Int64) throws {
        #expect(try ByteCountText.read(text) == byteCount)
    }

    @Test(
        "text that is not a byte count is refused with the reason",
        arguments: [
            ("", "a number of bytes such as"), ("KiB", "a number of bytes such as"),
            ("-1", "a number of bytes"),
            ("1 2", "a number of bytes"), ("1KiBs", "\"kibs\" is not a unit; use KiB"),
            ("9223372036854775808", "more than the largest value, 9223372036854775807 bytes"),
            ("9007199254740992KiB", "more than the largest value"), ("1e40", "more than the largest value"),
            ("1,500 MB", "it can mean 1500 or 1.500; write one of these"),
            ("1,23,456", "a number without separators"),
            (String(repeating: "1", count: 5000), "a number of bytes"),
        ])
    func badByteCounts(text: String, reason: String) {
        let error = #expect(throws: QuantityError.self) { try ByteCountText.read(text) }
        #expect(error?.description.contains(reason) == true, "\(String(describing: error))")
        #expect(ByteCountText.parse(text) == nil)
    }

    @Test(
        "lengths of time are read with one unit or several, and as Java writes them",
        arguments: [
            ("0", .zero), ("5ns", .nanoseconds(5)), ("250us", .microseconds(250)), ("7ms", .milliseconds(7)),
            ("10s", .seconds(10)), ("5m", .seconds(300)), ("5min", .seconds(300)), ("2h", .seconds(7200)),
            ("14d", .seconds(14 * 86400)), ("250\u{B5}s", .microseconds(250)), ("1.5s", .milliseconds(1500)),
            ("1w", .seconds(7 * 86400)), ("10 minutes", .seconds(600)), ("1h30m", .seconds(5400)),
            ("1h 30m", .seconds(5400)), ("1 hour, 30 minutes", .seconds(5400)),
            ("7 days", .seconds(7 * 86400)),
            ("1.25 ms", .microseconds(1250)), ("3m 05s", .seconds(185)), ("0.5h", .seconds(1800)),
            ("PT1H30M", .seconds(5400)), ("P7D", .seconds(7 * 86400)), ("P1DT12H", .seconds(36 * 3600)),
            ("1_000ms", .seconds(1)),
        ] as [(String, Duration)])
    func durations(text: String, duration: Duration) throws {
        #expect(try DurationText.read(text) == duration)
    }

    @Test(
        "text that is not a length of time is refused with the reason",
        arguments: [
            ("", "a time with its unit"), ("s", "a time with its unit"),
            ("10", "it needs a unit, as in 10s or 10ms"),
            ("1h30", "it needs a unit, as in 30m"), ("-1s", "a time with its unit"),
            ("30m1h", "a time with its unit"),
            ("5m5m", "a time with its unit"),
            ("3 fortnights", "\"fortnights\" is not a unit; use ms, s, m, h or d"),
            ("1 month", "months differ in length, write 30d"), ("P1M", "months differ in length, write 30d"),
            ("2y", "years differ in length, write 365d"), ("P", "a time with its unit"),
            ("999999999999d", "more than the largest value, 106751 days"),
        ])
    func badDurations(text: String, reason: String) {
        let error = #expect(throws: QuantityError.self) { try DurationText.read(text) }
        #expect(error?.description.contains(reason) == true, "\(String(describing: error))")
        #expect(DurationText.parse(text) == nil)
    }

    @Test("lengths of time in whole units take plain numbers of them")
    func counts() throws {
        #expect(try DurationText.count("90", of: 1_000_000, "milliseconds") == 90)
        #expect(try DurationText.count("-1", of: 1_000_000, "milliseconds") == -1)
        #expect(try DurationText.count("1h30m", of: 60_000_000_000, "minutes") == 90)
        #expect(throws: QuantityError.notWhole(unit: "hours", below: 1, above: 2)) {
            try DurationText.count("90m", of: 3_600_000_000_000, "hours")
        }
    }

    @Test("quantities are written with three digits and a fitting unit")
    func formatting() {
        #expect(ByteCountText.format(0) == "0 B")
        #expect(ByteCountText.format(1023) == "1023 B")
        #expect(ByteCountText.format(1536) == "1.50 KiB")
        #expect(ByteCountText.format(1 << 30) == "1.00 GiB")
        #expect(ByteCountText.format(1000 << 20) == "1000 MiB")
        #expect(DurationText.format(nanoseconds: 999) == "999 ns")
        #expect(DurationText.format(nanoseconds: 1000) == "1.00 us")
        #expect(DurationText.format(nanoseconds: 12_345_678) == "12.3 ms")
        #expect(DurationText.format(nanoseconds: 999_499) == "999 us")
        #expect(DurationText.format(nanoseconds: 999_500) == "1.00 ms")
        #expect(DurationText.format(nanoseconds: 59_949_999_999) == "59.9 s")
        #expect(DurationText.format(nanoseconds: 185_000_000_000) == "3m 05s")
        #expect(DurationText.format(nanoseconds: 8_100_000_000_000) == "2h 15m")
        #expect(DecimalText.format(9.996, significantDigits: 3) == "10.0")
        #expect(DecimalText.format(1234.5, significantDigits: 3) == "1235")
        #expect(DecimalText.format(-0.004, fractionDigits: 2) == "0.00")
        #expect(DecimalText.format(-1.999, fractionDigits: 2) == "-2.00")
        #expect(DecimalText.format(.infinity, fractionDigits: 2) == "inf")
        #expect(DecimalText.grouped(-1_234_567) == "-1,234,567")
        #expect(DecimalText.grouped(123) == "123")
    }

    @Test("whatever is written as a quantity is read again")
    func roundTrips() throws {
        var generator = SeededGenerator(seed: 5)
        for _ in 0..<2000 {
            let number = generator.next() >> (generator.next() % 62 + 2)
            let bytes = try ByteCountText.read(ByteCountText.format(Int64(number)))
            // Three digits are written.
            #expect(abs(Double(bytes) - Double(number)) <= Double(number) * 0.006 + 1, "\(number)")
            let time = try DurationText.read(DurationText.format(nanoseconds: number))
            let seconds = Double(time.components.seconds) + Double(time.components.attoseconds) / 1e18
            #expect(abs(seconds * 1e9 - Double(number)) <= Double(number) * 0.02 + 1, "\(number)")
        }
    }
}
