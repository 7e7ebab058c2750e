import Base
import Testing

@testable import LoadGenerator

private let second: UInt64 = 1_000_000_000

@Suite("The results of a load")
struct ResultTests {
    /// Ten records a second, with the latency of their moment.
    private func flow(seconds: Int, latency: (Double) -> Double) -> Flow {
        var meter = FlowMeter()
        let arrivals = (0..<10 * seconds).map { number in
            let due = Double(number) / 10
            return (time: UInt64((due + latency(due)) * 1e9), latency: UInt64(latency(due) * 1e9))
        }
        for (time, latency) in arrivals.sorted(by: { $0.time < $1.time }) {
            meter.count(1, byteCount: 100, at: time)
            meter.time(latency, at: time)
        }
        return meter.flow
    }

    private func measurement(seconds: Int = 12, _ latency: (Double) -> Double) -> Measurement {
        var result = Measurement(
            rate: 10, offeredNanoseconds: UInt64(seconds) * second, queuedCount: 10 * seconds)
        result.written = flow(seconds: seconds, latency: latency)
        return result
    }

    @Test(
        "the flows of threads merge without loss, and a long one stays small",
        arguments: 1...3 as ClosedRange<UInt64>)
    func merging(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        var (whole, merged) = (LatencyHistogram(), Flow(intervalNanoseconds: second))
        for length in [100, 3_000, 700] as [UInt64] {
            var meter = FlowMeter(start: second)
            for time in stride(from: second, to: length * second, by: Int(length * second / 400)) {
                let latency = UInt64.random(in: 1_000...second, using: &random)
                whole.record(latency)
                meter.count(1, byteCount: 3, at: time)
                meter.time(latency, at: time)
            }
            merged.merge(meter.flow)
        }
        #expect(merged.points.count <= Flow.maximumPointCount && merged.intervalNanoseconds == 16 * second)
        #expect(merged.recordCount == Int(whole.count) && merged.byteCount == 3 * Int(whole.count))
        for percent in [1, 50, 99, 100.0] {
            #expect(merged.latency.percentile(percent) == whole.percentile(percent))
        }
    }

    @Test("an incomplete last second does not lower the worst second's throughput, but its latencies count")
    func worstSecond() {
        var meter = FlowMeter(start: second)
        for (moment, count, latency) in [(1, 1000, 10), (2, 5, 20), (3, 2, 200)] as [(UInt64, Int, UInt64)] {
            meter.count(count, byteCount: 0, at: moment * second)
            meter.time(latency, at: moment * second)
        }
        #expect(meter.flow.worstLatency(within: 5 * second / 2) == 200)
        #expect(meter.flow.worstRecordsPerSecond(within: 5 * second / 2) == 5)
    }

    @Test("a rate lasts despite a passing stall, but not with a rising latency or above the p99")
    func judging() {
        var limit = FoundLimit(p99Nanoseconds: 2 * second)
        var behind = measurement { _ in 0.01 }
        behind.queuedCount -= 5
        let steps = [
            measurement { _ in 0.01 }, measurement { (9..<10).contains($0) ? 10.01 - $0 : 0.01 },
            measurement { 0.01 + $0 * 0.03 }, measurement { _ in 2.5 }, behind,
        ]
        for step in steps { _ = limit.add(step) }
        #expect(
            limit.steps.map(\.fault) == [
                nil, nil, "the backlog grows", "p99 is too high", "the producers fall behind",
            ])
    }

    @Test("a backlog on one partition in five counts as growing, also if that one stands still")
    func partialBacklog() {
        let isSlow = { (due: Double) in Int((due * 10).rounded()) % 5 == 0 }
        var limit = FoundLimit()
        _ = limit.add(measurement { isSlow($0) ? 0.01 + $0 * 0.1 : 0.01 })
        _ = limit.add(measurement { isSlow($0) ? 15 - $0 : 0.01 })
        #expect(limit.steps.map(\.fault) == ["the backlog grows", "the backlog grows"])
    }

    @Test("a run with a backlog ends, also if that never fills or never drains")
    func backlogEnds() {
        var workload = Workload(name: "w")
        (workload.backlogByteCount, workload.durationNanoseconds) = (5_000 * 1024, second)
        let outcomes = [[10, 5_000, 4_000, 900], [10, 20], [5_000, 3_000]].map { counts in
            var steering = BacklogSteering(workload)
            for time in 0..<100 {
                steering.note(unreadCount: counts[min(time, counts.count - 1)], at: UInt64(time) * second)
            }
            return steering
        }
        #expect(outcomes.map(\.end) == [4 * second, 32 * second, 32 * second])
        #expect(
            outcomes.map(\.isStuck) == [false, true, true]
                && outcomes.map(\.isBuilding) == [false, true, false])
    }

    @Test(
        "the search ends close below the limit, wherever that lies",
        arguments: [50, 2_400, 9_999, 10_000, 31_000])
    func search(limit: Int) throws {
        var (search, count) = (RateSearch(throughput: 10_000), 0)
        while let rate = search.next {
            search.note(rate, lasts: rate <= limit)
            count += 1
        }
        let found = try #require(search.lasting)
        #expect(found <= limit && Double(found) >= Double(limit) * (1 - RateSearch.precision) && count <= 20)
    }

    @Test("one pause, at whichever step, does not decide the limit", arguments: [300, 6_000, 9_999, 14_000])
    func searchWithPause(limit: Int) throws {
        for pause in 0..<20 {
            var (search, count) = (RateSearch(throughput: 10_000), 0)
            while let rate = search.next {
                search.note(rate, lasts: rate <= limit && count != pause)
                count += 1
            }
            #expect(Double(try #require(search.lasting)) >= Double(limit) * (1 - RateSearch.precision))
        }
    }

    @Test("the search gives up if no rate lasts")
    func hopeless() {
        var (search, count) = (RateSearch(throughput: 1e6), 0)
        while let rate = search.next {
            search.note(rate, lasts: false)
            count += 1
        }
        #expect(search.lasting == nil && count == 8)
    }

    private var sample: LoadResult {
        var result = LoadResult(
            name: "<n>", startTime: 1, settings: [("acks", "all")],
            measurement: measurement(seconds: 2) { $0 })
        result.measurement.ramp = [Pace.Point(nanoseconds: second, rate: 10)]
        var limit = FoundLimit(p99Nanoseconds: second, rate: 10)
        _ = limit.add(result.measurement)
        (result.limit, result.check, result.notes) = (
            limit, LoadResult.Check(lostCount: 3, unreadCount: 2, deletedCount: 1), ["a note"]
        )
        return result
    }

    @Test("the chart of the p99 shows a stall that outlasts the run")
    func lateStall() throws {
        var result = sample
        result.measurement = measurement(seconds: 10) { $0 < 8 ? 0.001 : 12.6 - $0 }
        let chart = try #require(ReportCharts(results: [result]).all.first { $0.title == "p99 over time" })
        let last = try #require(chart.lines.first?.points.last)
        #expect(abs(last.x - 12.6) < 0.01 && abs(last.y / 4.6e9 - 1) < 0.05)
    }

    @Test("a result file is read as it was written")
    func roundTrip() throws {
        let text = sample.json(isWhole: true)
        #expect(try LoadResult(parsing: Array(text.utf8)).json(isWhole: true) == text)
    }

    @Test("a result file with any number in any place is refused, or gives a report")
    func extremeNumbers() {
        // With the shortest interval, a long run would have the most points.
        let text = sample.json(isWhole: true).replacing(
            "\"intervalNanoseconds\":1000000000", with: "\"intervalNanoseconds\":1")
        var reportCount = 0
        for range in text.ranges(of: /[0-9][0-9.e]*/).prefix(40) + text.ranges(of: /[0-9][0-9.e]*/).suffix(40)
        {
            for number in ["0", "-1", "9007199254740991", "1e308", "-1e308", "null"] {
                let changed = text.replacingCharacters(range, number)
                guard let result = try? LoadResult(parsing: Array(changed.utf8)) else { continue }
                #expect(!HTMLReport(labels: ["a"], results: [result]).html.contains("<n>"))
                reportCount += 1
            }
        }
        #expect(reportCount > 100)
    }

    @Test("a process's times are read behind its name, whatever that is")
    func processorTime() {
        let line = "42 (a ) 1 2 b) S 1 42 42 0 -1 4194560 100 0 0 0 250 75 0 0 20 0 5 0 100 1 2 3"
        let time = ProcessorTime.parse(line)
        #expect(time?.user == 2.5 && time?.system == 0.75)
        #expect(ProcessorTime.parse("42 (x) S 1") == nil && ProcessorTime.parse("") == nil)
    }
}

extension String {
    fileprivate func replacingCharacters(_ range: Range<Index>, _ text: String) -> String {
        self[..<range.lowerBound] + text + self[range.upperBound...]
    }
}
