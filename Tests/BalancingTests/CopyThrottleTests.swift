import Balancing
import Base
import Testing

/// Brokers whose producers wait in one queue with the copies: latency grows with 1 / (1 - utilization).
private struct BusyBroker {
    /// In bytes per second.
    var capacity: Double
    var produced: Double
    var requestsPerSecond: Int
    var random = SeededGenerator(seed: 7)
    var watch = ProduceLatencies()
    var throttle = CopyThrottle()

    /// One second. Returns the latencies in nanoseconds.
    mutating func serve(copying rate: Double) -> [Double] {
        let mean = 2e6 / max(1 - (produced + rate) / capacity, 0.01)
        var latencies: [Double] = []
        for _ in 0..<requestsPerSecond {
            // Most requests take about the mean, and a few several times as long.
            let draw = Double.random(in: 0..<1, using: &random)
            let square = draw * draw
            latencies.append(mean * (0.5 + draw * 0.6 + square * square * square * square * 2))
        }
        for latency in latencies { watch.record(nanoseconds: UInt64(latency)) }
        return latencies
    }

    /// Returns the p99 without copies.
    mutating func learn() -> Double {
        var all: [Double] = []
        for _ in 0..<30 {
            all += serve(copying: 0)
            _ = watch.takeCounts(isUsual: true)
        }
        return Self.p99(all)
    }

    mutating func copy(seconds: Int) -> (p99: Double, rate: Double) {
        var all: [Double] = []
        var copied = 0.0
        for _ in 0..<seconds {
            let limit = throttle.limit(growth: 0, floor: 1 << 20, isRestoring: false)
            let rate = min(limit.map { Double($0) } ?? .infinity, capacity - produced)
            all += serve(copying: rate)
            copied += rate
            let counts = watch.takeCounts(isUsual: false)
            throttle.step(requestCount: counts.all, slowCount: counts.slow, reachedRate: Int64(rate))
        }
        return (Self.p99(all), copied / Double(seconds))
    }

    static func p99(_ values: [Double]) -> Double {
        values.isEmpty ? 0 : values.sorted()[values.count * 99 / 100]
    }
}

@Suite struct CopyThrottleTests {
    @Test(
        "the producers' p99 stays within twice its usual value, and copies get a fifth of the spare capacity",
        arguments: [100e6, 500e6, 2000e6], [50, 1000])
    func steers(capacity: Double, requestsPerSecond: Int) {
        var broker = BusyBroker(
            capacity: capacity, produced: capacity * 0.3, requestsPerSecond: requestsPerSecond)
        let usual = broker.learn()
        let during = broker.copy(seconds: 120)
        #expect(during.p99 <= 2 * usual)
        #expect(during.rate >= capacity * 0.7 / 5)
    }

    @Test("without producers copies have no limit, and get one again when producers return")
    func withoutProducers() {
        var broker = BusyBroker(capacity: 500e6, produced: 100e6, requestsPerSecond: 500)
        let usual = broker.learn()
        broker.requestsPerSecond = 0
        _ = broker.copy(seconds: 2)
        #expect(broker.throttle.rate != nil)
        _ = broker.copy(seconds: 1)
        #expect(broker.throttle.rate == nil)
        broker.requestsPerSecond = 500
        _ = broker.copy(seconds: 3)
        let later = broker.copy(seconds: 60)
        #expect(later.p99 <= 2 * usual)
    }

    @Test("however slow producers are, copies outrun the growth of their partitions; lost replicas by more")
    func floor() throws {
        var throttle = CopyThrottle()
        for _ in 0..<100 { throttle.step(requestCount: 100, slowCount: 100, reachedRate: 50 << 20) }
        let usual = try #require(throttle.limit(growth: 40 << 20, floor: 4 << 20, isRestoring: false))
        let restoring = try #require(throttle.limit(growth: 40 << 20, floor: 4 << 20, isRestoring: true))
        #expect(usual == 64 << 20 && restoring == 76 << 20)
    }

    @Test("a rate that copies do not use does not rise")
    func unusedRate() {
        var throttle = CopyThrottle()
        for _ in 0..<100 { throttle.step(requestCount: 100, slowCount: 0, reachedRate: 1000) }
        #expect(throttle.rate == CopyThrottle.initialRate)
    }

    @Test("traffic counts once it has lasted for the window, and a short burst hardly does")
    func smoothing() {
        let window: Int64 = 180_000
        func average(_ rate: SmoothedRate, _ now: Int64, settled: Bool = true) -> Int64 {
            rate.average(now: now, windowMilliseconds: window, mustBeSettled: settled)
        }
        var steady = SmoothedRate()
        steady.note(10_000_000, now: 1_000_000, windowMilliseconds: window)
        #expect(average(steady, 1_170_000) == 0)
        #expect(abs(average(steady, 1_010_000, settled: false) - 10_000_000) < 10)
        #expect(abs(average(steady, 1_181_000) - 10_000_000) < 10)

        var burst = steady
        burst.note(0, now: 1_010_000, windowMilliseconds: window)
        #expect((1..<300_000).contains(average(burst, 1_190_000)))
        #expect(average(burst, 3_000_000, settled: false) == 0)
    }
}
