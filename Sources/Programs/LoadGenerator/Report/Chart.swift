import Base
import Glibc
internal import TextFormats

/// Lines over two axes, as SVG.
struct Chart {
    struct Line {
        /// The place of its result, which decides the colour.
        let place: Int
        var isDashed = false
        /// Whether each point has a dot. Those of rates that do not last are hollow.
        var hasDots = false
        /// Whether the area below it is shaded. Its first and last points must lie on the axis.
        var isFilled = false
        var points: [(x: Double, y: Double, isHollow: Bool)]
    }

    enum Axis {
        /// From 0 on, with a unit.
        case linear(String)
        /// Whole numbers from 0 on.
        case count
        case percent
        /// Nanoseconds in powers of ten.
        case latency
        /// The number of nines in a percentile.
        case nines
    }

    private struct Scale {
        let range: ClosedRange<Double>
        let ticks: [(value: Double, label: String)]
        var isLogarithmic = false

        func share(_ value: Double) -> Double {
            let place = isLogarithmic ? log10(max(value, 1)) : value
            return min(max((place - range.lowerBound) / (range.upperBound - range.lowerBound), 0), 1)
        }
    }

    /// In nanoseconds. Shorter latencies are drawn as this one.
    static let leastLatency = 1e3
    private static let (width, height) = (560.0, 300.0)
    private static let (left, right, top, bottom) = (76.0, 520.0, 12.0, 254.0)

    let title: String
    let x: Axis
    let y: Axis
    let caption: String
    let lines: [Line]

    /// Empty if no line has a point.
    var markup: Markup {
        let points = lines.flatMap(\.points)
        if points.isEmpty { return "" }
        let (across, up) = (Self.scale(x, points.map(\.x)), Self.scale(y, points.map(\.y)))
        let toX = { Self.left + across.share($0) * (Self.right - Self.left) }
        let toY = { Self.bottom - up.share($0) * (Self.bottom - Self.top) }
        var parts: [Markup] = []
        for (value, label) in up.ticks {
            let y = toY(value)
            parts.append("<path class=\"grid\" d=\"M\(Self.left) \(y)H\(Self.right)\"/>")
            parts.append("<text x=\"\(Self.left - 8)\" y=\"\(y + 4)\" text-anchor=\"end\">\(label)</text>")
        }
        for (value, label) in across.ticks {
            parts.append(
                "<text x=\"\(toX(value))\" y=\"\(Self.bottom + 18)\" text-anchor=\"middle\">\(label)</text>")
        }
        if case .linear(let unit) = x {
            let middle = (Self.left + Self.right) / 2
            parts.append(
                "<text x=\"\(middle)\" y=\"\(Self.height - 6)\" text-anchor=\"middle\">\(unit)</text>")
        }
        for line in lines { parts.append(Self.draw(line, toX, toY)) }
        return """
            <figure><h3>\(title)</h3>
            <svg viewBox="0 0 \(Self.width) \(Self.height)" role="img" aria-label="\(title)">\(parts)</svg>
            <figcaption>\(caption)</figcaption></figure>

            """
    }

    private static func draw(_ line: Line, _ toX: (Double) -> Double, _ toY: (Double) -> Double) -> Markup {
        let corners: [Markup] = line.points.map { "\(toX($0.x)),\(toY($0.y)) " }
        let dots: [Markup] = (line.hasDots || line.points.count == 1 ? line.points : []).map {
            let kind = $0.isHollow ? "hollow" : ""
            return "<circle class=\"\(kind)\" cx=\"\(toX($0.x))\" cy=\"\(toY($0.y))\" r=\"3.5\"/>"
        }
        let kind = line.isDashed ? "dashed" : ""
        let area: Markup = line.isFilled && !corners.isEmpty ? "<polygon points=\"\(corners)\"/>" : ""
        let outline: Markup = "<polyline class=\"\(kind)\" points=\"\(corners)\"/>"
        return "<g class=\"run\(line.place)\">\(area)\(outline)\(dots)</g>"
    }

    private static func scale(_ axis: Axis, _ values: [Double]) -> Scale {
        let highest = values.max() ?? 0
        switch axis {
        case .linear: return linearScale(upTo: highest)
        case .count: return linearScale(upTo: max(highest, 5))
        case .percent: return linearScale(upTo: min(highest, 100), suffix: " %")
        case .latency:
            let lowest = Int(log10(max(values.min() ?? 1, leastLatency)).rounded(.down))
            let last = max(lowest + 1, Int(log10(max(highest, leastLatency)).rounded(.up)))
            let multiples: [Double] = last - lowest > 2 ? [1] : [1, 2, 5]
            let values = (lowest...last).flatMap { power in multiples.map { $0 * pow(10, Double(power)) } }
            let ticks = values.filter { $0 <= pow(10, Double(last)) }.map { ($0, label(nanoseconds: $0)) }
            return Scale(range: Double(lowest)...Double(last), ticks: ticks, isLogarithmic: true)
        case .nines:
            let labels = ["0", "p90", "p99", "p99.9", "p99.99", "p99.999"]
            return Scale(
                range: 0...Double(labels.count - 1), ticks: labels.enumerated().map { (Double($0), $1) })
        }
    }

    private static func linearScale(upTo highest: Double, suffix: String = "") -> Scale {
        let rough = max(highest, 1e-3) / 5
        let power = pow(10, log10(rough).rounded(.down))
        let step = power * ([1.0, 2, 5].first { $0 * power >= rough } ?? 10)
        let count = max(1, Int((highest / step).rounded(.up)))
        let digits = max(0, -Int(log10(step).rounded(.down)))
        let ticks = (0...count).map { number in
            let value = Double(number) * step
            let text = digits > 0 ? DecimalText.format(value, fractionDigits: digits) : grouped(value)
            return (value, text + suffix)
        }
        return Scale(range: 0...Double(count) * step, ticks: ticks)
    }

    private static func label(nanoseconds value: Double) -> String {
        let (unit, size) = [("s", 1e9), ("ms", 1e6)].first { value >= $0.1 } ?? ("µs", 1e3)
        return "\(grouped(value / size)) \(unit)"
    }
}
