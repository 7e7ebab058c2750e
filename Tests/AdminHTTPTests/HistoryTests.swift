import Testing

@testable import Broker
@testable import BrokerCore

@Suite("The history of a broker")
struct HistoryTests {
    private func sample(_ interval: Int64) -> HistorySample {
        var sample = HistorySample(timestamp: interval * HistorySample.intervalMilliseconds)
        sample.bytesIn = 5
        return sample
    }

    @Test("it keeps one hour, and drops its future when the clock is set back")
    func bounded() {
        var history = BrokerHistory(laneCount: 1)
        for interval: Int64 in 1...1000 { history.add(sample(interval)) }
        #expect(history.samples(after: 0) == (641...1000).map(sample))
        history.add(sample(700))
        history.add(sample(700))
        #expect(history.samples(after: 0) == (641...700).map(sample))
        history.add(sample(5000))
        #expect(history.samples(after: 0) == [sample(5000)])
    }

    @Test("an interval counts when all lanes have reported it")
    func lanes() {
        var history = BrokerHistory(laneCount: 2)
        for interval: Int64 in [1, 1, 2, 3, 3, 4] { history.add(sample(interval)) }
        #expect(history.samples(after: 0).map(\.timestamp) == [10_000, 30_000])
        #expect(history.samples(after: 10_000).map(\.bytesIn) == [10])
    }

    @Test("percentiles are those of the requests of all brokers together")
    func percentiles() {
        var (fast, slow) = (sample(1), sample(1))
        #expect(fast.produceMilliseconds(percentile: 50) == nil)
        // From 0.5 to 1 ms, from 50 to 100 ms, and above 30 s.
        (fast.produceCounts[3], slow.produceCounts[9], slow.produceCounts[17]) = (80, 18, 2)
        fast.merge(slow)
        #expect(fast.produceMilliseconds(percentile: 40) == 0.75)
        #expect(fast.produceMilliseconds(percentile: 89) == 75)
        #expect(fast.produceMilliseconds(percentile: 99) == 30_000)
    }

    @Test("samples keep their layout between brokers; longer ones are read, broken ones are not")
    func wire() throws {
        let row: [Int64] = [1, 2, 3, 4, 5, 6, 7, 8, -1] + Array(10...27)
        let samples = try #require(HistorySample.samples(in: [27] + row))
        #expect(samples.count == 1 && samples[0].lag == nil && samples[0].logBytes == 6)
        #expect(HistorySample.numbers(of: samples) == [27] + row)
        let longer: [Int64] = [28] + row + [0]
        #expect(HistorySample.samples(in: longer) == samples)
        for broken: [Int64] in [[], [0], [-1, 1], [27, 1], [.max, 1]] {
            #expect(HistorySample.samples(in: broken) == nil)
        }
    }
}
