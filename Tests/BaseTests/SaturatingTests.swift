import Base
import Testing

@Suite("Saturating arithmetic")
struct SaturatingTests {
    @Test("results are those of wider integers, clamped")
    func againstWider() {
        let signed: [Int8] = [.min, -127, -64, -2, -1, 0, 1, 2, 64, 126, .max]
        check(signed)
        check(signed.map { UInt8(bitPattern: $0) })
    }

    private func check<Value: FixedWidthInteger>(_ values: [Value]) {
        for left in values {
            for right in values {
                #expect(left.addingSaturated(right) == Value(clamping: Int(left) + Int(right)))
                #expect(left.subtractingSaturated(right) == Value(clamping: Int(left) - Int(right)))
                #expect(left.multipliedSaturated(by: right) == Value(clamping: Int(left) * Int(right)))
            }
        }
    }

    @Test("a span that is too long ends never, and a negative one at once")
    func moments() {
        #expect(UInt64(5).adding(milliseconds: 2) == 2_000_005)
        #expect(UInt64(5).adding(milliseconds: Int64.max) == .max)
        #expect(UInt64(5).adding(milliseconds: Int64.min) == 5)
        #expect(UInt64.nanoseconds(seconds: 3) == 3_000_000_000)
        #expect(UInt64.nanoseconds(seconds: Int64.max) == .max)
        #expect([UInt64(0), 1, 1_000_000, 1_000_001].map(\.millisecondsRoundedUp) == [0, 1, 1, 2])
        #expect(UInt64.max.millisecondsRoundedUp == 18_446_744_073_710)
    }

    @Test("durations beyond 292 years keep their milliseconds, and saturate in nanoseconds")
    func durations() {
        #expect(Duration.milliseconds(Int64.max).wholeMilliseconds == .max)
        #expect(Duration.milliseconds(Int64.max).wholeNanoseconds == .max)
        #expect(Duration.seconds(Int64.min).wholeMilliseconds == .min)
        #expect(Duration.microseconds(-1500).wholeMilliseconds == -1)
    }
}
