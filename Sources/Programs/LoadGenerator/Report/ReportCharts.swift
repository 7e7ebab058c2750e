import Base
import Glibc

/// The charts of a report.
struct ReportCharts {
    /// A histogram has about so many bars, and at most `barsPerPower` in a power of ten.
    private static let (barCount, barsPerPower) = (50, 20)

    let results: [LoadResult]

    var all: [Chart] {
        let due = "From when a record was due until"
        let (acknowledged, received) = ("\(due) it was acknowledged.", "\(due) a consumer had it.")
        let charts = [
            overTime(
                "Throughput in MB/s", .linear("MB/s"), "Solid: written. Dashed: read.", Self.throughputs),
            backlog,
            overTime("p99 over time", .latency, "Solid: acknowledgement. Dashed: end to end.", Self.tails),
            percentiles("Acknowledgement", acknowledged, \.written),
            percentiles("End to end", received, \.read),
            histogram("Acknowledgement, histogram", acknowledged, \.written),
            histogram("End to end, histogram", received, \.read),
        ]
        // The curve is the answer of a search. Without one it has a single point for each result.
        let place = results.contains { $0.limit != nil } ? 0 : 3
        return Array(charts[..<place] + [overRate] + charts[place...])
    }

    private var backlog: Chart {
        let lines = results.enumerated().map { place, result in
            Chart.Line(place: place, points: result.backlogSeries.map { ($0.seconds, $0.recordCount, false) })
        }
        return Chart(
            title: "Backlog in records", x: .linear("seconds"), y: .count,
            caption: "Written and not yet read, over all subscriptions. A run without consumers has no line.",
            lines: lines)
    }

    private func histogram(_ title: String, _ caption: String, _ flow: (Measurement) -> Flow?) -> Chart {
        let latencies = results.map { flow($0.measurement)?.latency.buckets ?? [] }
        let power = { (bucket: LatencyHistogram.Bucket) in
            log10(max(Double(bucket.value), Chart.leastLatency))
        }
        // All results have the same bars, so that their heights can be compared.
        let powers = latencies.joined().map(power)
        let span = max(1, (powers.max() ?? 0) - (powers.min() ?? 0))
        let perPower = min(Double(Self.barsPerPower), (Double(Self.barCount) / span).rounded(.up))
        let lines = latencies.enumerated().map { place, buckets in
            let total = buckets.reduce(0) { $0 + Double($1.count) }
            let percents = Dictionary(
                buckets.map { (Int(power($0) * perPower), Double($0.count) * 100 / total) },
                uniquingKeysWith: +)
            var line = Chart.Line(place: place, isFilled: true, points: [])
            guard let first = percents.keys.min(), let last = percents.keys.max() else { return line }
            for bar in first...last + 1 {
                let edge = pow(10, Double(bar) / perPower)
                line.points += [(edge, percents[bar - 1] ?? 0, false), (edge, percents[bar] ?? 0, false)]
            }
            return line
        }
        return Chart(
            title: title, x: .latency, y: .percent, caption: "Share of the records. " + caption, lines: lines)
    }

    /// Leaves out a last interval that is not whole, because a few records in a moment make a high rate.
    private static func throughputs(of flow: Flow) -> [Double?] {
        // A run that is shorter than one interval has only that.
        let seconds = min(Double(flow.intervalNanoseconds) / 1e9, max(flow.seconds, 1e-9))
        return flow.wholePoints(within: flow.nanoseconds).map { Double($0.byteCount) / 1e6 / seconds }
    }

    /// Includes the last interval, which has all records of a stall that outlasts the run.
    private static func tails(of flow: Flow) -> [Double?] {
        flow.points.map { $0.latency.isEmpty ? nil : Double($0.latency.histogram.percentile(99)) }
    }

    /// - Parameter values: one for each interval.
    private func overTime(
        _ title: String, _ axis: Chart.Axis, _ caption: String, _ values: (Flow) -> [Double?]
    )
        -> Chart
    {
        var lines: [Chart.Line] = []
        for (place, result) in results.enumerated() {
            for case (let flow?, let isDashed) in [
                (result.measurement.written, false), (result.measurement.read, true),
            ] {
                let seconds = Double(flow.intervalNanoseconds) / 1e9
                let points = values(flow).enumerated().compactMap { number, value in
                    value.map { (min(Double(number + 1) * seconds, flow.seconds), $0, false) }
                }
                lines.append(Chart.Line(place: place, isDashed: isDashed, points: points))
            }
        }
        return Chart(title: title, x: .linear("seconds"), y: axis, caption: caption, lines: lines)
    }

    private func percentiles(_ title: String, _ caption: String, _ flow: (Measurement) -> Flow?) -> Chart {
        let lines = results.enumerated().map { place, result in
            let latency = flow(result.measurement)?.latency ?? LatencyHistogram()
            // A line ends where fewer than one record lies above it.
            let nines = stride(from: 0.0, through: 5, by: 0.05).filter {
                pow(10, $0) <= Double(latency.count)
            }
            return Chart.Line(
                place: place,
                points: nines.map { ($0, Double(latency.percentile(100 - 100 * pow(10, -$0))), false) })
        }
        return Chart(title: title, x: .nines, y: .latency, caption: caption, lines: lines)
    }

    private var overRate: Chart {
        let lines = results.enumerated().map { place, result in
            var points = result.limit?.curve.map { (Double($0.rate), Double($0.p99), $0.fault != nil) } ?? []
            if points.isEmpty, let written = result.measurement.written,
                let flow = result.measurement.outermost, written.recordCount > 0
            {
                points = [(written.recordsPerSecond, Double(flow.latency.percentile(99)), false)]
            }
            return Chart.Line(place: place, hasDots: true, points: points)
        }
        return Chart(
            title: "p99 over rate", x: .linear("records per second"), y: .latency,
            caption:
                "End to end if there were consumers. Hollow: the rate does not last. "
                + "dmq-bench limit draws a whole curve.",
            lines: lines)
    }
}
