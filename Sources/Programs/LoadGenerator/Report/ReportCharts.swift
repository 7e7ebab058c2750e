import Base
import Glibc

/// The charts of a report.
struct ReportCharts {
    let results: [LoadResult]

    var all: [Chart] {
        [
            overTime("Throughput in MB/s", .linear("MB/s"), "Solid: written. Dashed: read.") {
                point, seconds in
                Double(point.byteCount) / 1e6 / seconds
            },
            overTime("p99 over time", .latency, "Solid: acknowledgement. Dashed: end to end.") { point, _ in
                point.latency.isEmpty ? nil : Double(point.latency.histogram.percentile(99))
            },
            percentiles(
                "Acknowledgement", "From when a record was due until it was acknowledged.", \.written),
            percentiles("End to end", "From when a record was due until a consumer had it.", \.read),
            overRate,
        ]
    }

    private func overTime(
        _ title: String, _ axis: Chart.Axis, _ caption: String,
        _ value: (Flow.Point, _ seconds: Double) -> Double?
    ) -> Chart {
        var lines: [Chart.Line] = []
        for (place, result) in results.enumerated() {
            for case (let flow?, let isDashed) in [
                (result.measurement.written, false), (result.measurement.read, true),
            ] {
                let seconds = Double(flow.intervalNanoseconds) / 1e9
                let points = flow.wholePoints(within: flow.nanoseconds).enumerated().compactMap {
                    number, point in
                    // A run that is shorter than one interval has only that.
                    let length = min(seconds, max(flow.seconds, 1e-9))
                    return value(point, length).map { (Double(number + 1) * length, $0, false) }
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
