import ClusterRules
import RecordFormat
import Testing

@Suite("Lag and reset of committed offsets")
struct GroupOffsetTests {
    @Test("the lag is the distance to the end, and never negative")
    func recordCount() {
        #expect(GroupLag.recordCount(committed: Offset(4), end: Offset(10)) == 6)
        #expect(GroupLag.recordCount(committed: Offset(12), end: Offset(10)) == 0)
        #expect(GroupLag.recordCount(committed: Offset(.min), end: Offset(10)) == .max)
    }

    @Test("the lag in time is the age of the next record, and unknown if that has no timestamp")
    func age() {
        func age(_ count: Int64, _ next: Int64?) -> Int64? {
            GroupLag.milliseconds(recordCount: count, next: next.map { Timestamp($0) }, now: Timestamp(5000))
        }
        #expect(age(1, 1000) == 4000)
        #expect(age(1, 6000) == 0)
        #expect(age(0, nil) == 0)
        #expect(age(1, nil) == nil)
        #expect(age(1, -1) == nil)
    }

    /// In a log from 10 to 20.
    private func change(_ target: OffsetResetTarget, from: Int64? = 15, lookedUp: Int64? = nil)
        -> OffsetChange?
    {
        target.change(
            committed: from.map { Offset($0) }, start: Offset(10), end: Offset(20),
            lookedUp: lookedUp.map { Offset($0) })
    }

    @Test(
        "a new offset lies within the log",
        arguments: [
            (.earliest, 10), (.latest, 20), (.offset(Offset(12)), 12), (.offset(Offset(3)), 10),
            (.offset(Offset(99)), 20), (.shift(-2), 13), (.shift(.min), 10), (.shift(.max), 20),
        ] as [(OffsetResetTarget, Int64)])
    func clamped(target: OffsetResetTarget, expected: Int64) {
        #expect(change(target)?.to == Offset(expected))
    }

    @Test("a shift without a committed offset changes nothing")
    func shiftWithoutOffset() { #expect(change(.shift(3), from: nil) == nil) }

    @Test("a time after all records means the end, but a missing response means no change")
    func time() {
        let target = OffsetResetTarget.time(Timestamp(1000))
        #expect(change(target, lookedUp: 12)?.to == Offset(12))
        #expect(change(target, lookedUp: -1)?.to == Offset(20))
        #expect(change(target, lookedUp: nil) == nil)
        #expect(OffsetResetTarget.latest.change(committed: nil, start: nil, end: .zero, lookedUp: nil) == nil)
    }

    @Test("a time before 1970 is not looked up as the latest offset")
    func negativeTime() {
        #expect(OffsetResetTarget.time(Timestamp(-1)).lookupTimestamp == Timestamp(0))
        #expect(OffsetResetTarget.latest.lookupTimestamp == nil)
    }

    @Test("only records that are in the log count as repeated or skipped")
    func effect() {
        func counts(_ change: OffsetChange?) -> [Int64?] { [change?.repeatedCount, change?.skippedCount] }
        #expect(counts(change(.earliest)) == [5, 0])
        #expect(counts(change(.latest, from: 2)) == [0, 10])
        #expect(counts(change(.latest, from: nil)) == [0, 0])
    }
}
