import Base
import Testing

@testable import LoadGenerator

private let second: UInt64 = 1_000_000_000

@Suite("When the records of a load are due")
struct PaceTests {
    @Test("records are due evenly, whatever became of those before")
    func schedule() {
        let schedule = Schedule(start: 1000, pace: Pace(rate: 3))
        #expect((0..<4).map { schedule.moment(of: $0) } == [1000, 333_334_333, 666_667_666, 1_000_001_000])
        // A day at a million a second: no error adds up.
        let fast = Schedule(start: 0, pace: Pace(rate: 1_000_000))
        #expect(fast.moment(of: 86_400_000_000) == 86_400_000_000_000)
    }

    @Test("a ramp rises, steps and rests")
    func ramp() throws {
        let points = try GivenValue("ramp", "10s=300, 10s=0, 20s=0, 20s=50, 30s=0", origin: "here").ramp()
        let pace = Pace(rate: 100, ramp: points)
        let counts = ([5, 10, 19, 30, 99] as [UInt64]).map { pace.dueCount(within: $0 * second) }
        #expect(counts == [750, 2000, 2000, 2250, 2250])
        let moments = ([750, 2000, 2250] as [Double]).map { pace.nanoseconds(ofRecord: $0) }
        #expect(moments == [5 * second, 20 * second, nil])
    }

    @Test("each record is due when those before it have been", arguments: 1...20 as ClosedRange<UInt64>)
    func inverse(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        var time: UInt64 = 0
        let points = (0..<6).map { _ in
            time += UInt64.random(in: 0...3, using: &random) * second
            return Pace.Point(
                nanoseconds: time, rate: random.chance(1, in: 3) ? 0 : .random(in: 1...500, using: &random))
        }
        let pace = Pace(rate: 10, ramp: points)
        for number in stride(from: 0, to: pace.dueCount(within: time + second), by: 7) {
            let moment = try #require(pace.nanoseconds(ofRecord: number))
            #expect(abs(pace.dueCount(within: moment) - number) < 0.001)
        }
    }

    @Test("a wrong ramp is refused", arguments: ["5", "5s", "5s=-1", "5s=1=2", "soon=5", "2s=1, 1s=1"])
    func wrongRamp(text: String) {
        #expect(throws: LoadError.self) { try GivenValue("ramp", text, origin: "here").ramp() }
    }
}
