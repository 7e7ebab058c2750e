import ClusterRules
import Testing

@Suite("The progress of a lane")
struct LaneProgressTests {
    /// A lane, observed as `LaneWatch` does. Times are in milliseconds.
    private struct Lane {
        private(set) var progress = LaneProgress(limit: .seconds(3))
        private var (now, cpuTime, turnCount) = (0, 0, 0)

        init() { run(250) }

        /// - Parameter cpuPercent: nil if the thread waits for something other than a processor.
        mutating func run(
            _ milliseconds: Int, step: Int = 250, endsTurns: Bool = false, cpuPercent: Int? = nil
        ) {
            for _ in 0..<milliseconds / step {
                now += step
                cpuTime += step * (cpuPercent ?? 0) / 100
                if endsTurns { turnCount += 1 }
                progress.observe(
                    .init(
                        turnCount: turnCount, cpuTime: .milliseconds(cpuTime), isRunnable: cpuPercent != nil),
                    now: .milliseconds(now))
            }
        }
    }

    @Test("a turn that waits or computes is a stall from the limit until it ends", arguments: [nil, 100])
    func stall(cpuPercent: Int?) {
        var lane = Lane()
        lane.run(2750, cpuPercent: cpuPercent)
        #expect(!lane.progress.isStalled && !lane.progress.hasAdvanced)
        lane.run(250, cpuPercent: cpuPercent)
        #expect(lane.progress.isStalled)
        lane.run(250, endsTurns: true)
        #expect(!lane.progress.isStalled && lane.progress.hasAdvanced)
    }

    @Test("long turns do not add up")
    func longTurns() {
        var lane = Lane()
        for _ in 0..<10 {
            lane.run(2750)
            #expect(!lane.progress.isStalled)
            lane.run(250, endsTurns: true)
        }
    }

    @Test("on an overloaded machine only the CPU time of a turn counts")
    func starved() {
        var lane = Lane()
        lane.run(60_000, cpuPercent: 4)
        #expect(!lane.progress.isStalled)
        lane.run(15_000, cpuPercent: 4)
        #expect(lane.progress.isStalled)
    }

    @Test("a pause of the whole process neither begins a stall nor ends one")
    func paused() {
        var lane = Lane()
        lane.run(1000)
        lane.run(600_000, step: 10_000)
        #expect(!lane.progress.isStalled)
        lane.run(2000)
        lane.run(10_000, step: 10_000)
        #expect(lane.progress.isStalled)
    }

    @Test("the description begins with the lanes that wait in a log directory")
    func description() {
        #expect(LaneStall.describe([]) == nil)
        let stalls = [
            LaneStall(lane: 0, call: "futex", directory: nil), LaneStall(lane: 1, call: nil, directory: nil),
            LaneStall(lane: 2, call: "mkdir", directory: "/data"),
        ]
        #expect(
            LaneStall.describe(stalls)
                == "lane 2 waits in mkdir in log directory /data, lane 0 waits in futex, "
                + "lane 1 does not end its turn")
    }
}
