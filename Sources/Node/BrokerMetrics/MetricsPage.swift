package import Base
package import BrokerCore

/// Prometheus' text format, version 0.0.4. Written as bytes: a page may have twenty thousand samples.
package struct MetricsPage: MetricWriter {
    package private(set) var bytes: [UInt8] = []
    private var name = ""

    package init() {}

    package mutating func begin(_ family: MetricFamily) {
        name = family.name.description
        append("# HELP ")
        append(family.name)
        append(" ")
        append(family.meaning)
        append("\n# TYPE ")
        append(family.name)
        append(" ")
        append(family.kind.rawValue)
        append("\n")
    }

    package mutating func sample(_ labels: [MetricLabel], _ value: Int) {
        append(name)
        append(labels)
        append(" ")
        append("\(value)")
        append("\n")
    }

    package mutating func sample(_ labels: [MetricLabel], _ value: Double) {
        append(name)
        append(labels)
        append(" ")
        append("\(value)")
        append("\n")
    }

    package mutating func sample(
        _ labels: [MetricLabel], _ histogram: HistogramTable.Histogram, scale: Double
    ) {
        var count = 0
        for (index, inBucket) in histogram.counts.enumerated() {
            count += inBucket
            let bound =
                index < histogram.bounds.count ? Self.bound(Double(histogram.bounds[index]) / scale) : "+Inf"
            append(name)
            append("_bucket")
            append(labels + [("le", bound)])
            append(" \(count)\n")
        }
        append(name)
        append("_sum")
        append(labels)
        append(" \(Double(histogram.sum) / scale)\n")
        append(name)
        append("_count")
        append(labels)
        append(" \(count)\n")
    }

    /// Without the fraction of a whole number, as Prometheus writes it.
    private static func bound(_ value: Double) -> String {
        value == value.rounded() ? "\(Int(value))" : "\(value)"
    }

    // MARK: Text

    private mutating func append(_ text: String) { bytes.append(contentsOf: text.utf8) }

    private mutating func append(_ text: StaticString) { bytes.append(contentsOf: text.description.utf8) }

    private mutating func append(_ labels: [MetricLabel]) {
        if labels.isEmpty { return }
        append("{")
        for (index, label) in labels.enumerated() {
            if index > 0 { append(",") }
            append(label.name)
            append("=\"")
            appendEscaped(label.value)
            append("\"")
        }
        append("}")
    }

    private mutating func appendEscaped(_ value: String) {
        let isPlain = value.utf8.allSatisfy { $0 > UInt8(ascii: "\"") && $0 != UInt8(ascii: "\\") }
        if isPlain { return append(value) }
        for byte in value.utf8 {
            switch byte {
            case UInt8(ascii: "\\"), UInt8(ascii: "\""): bytes += [UInt8(ascii: "\\"), byte]
            case UInt8(ascii: "\n"): bytes += [UInt8(ascii: "\\"), UInt8(ascii: "n")]
            default: bytes.append(byte)
            }
        }
    }
}
