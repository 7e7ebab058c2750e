internal import Base
internal import BrokerCore
internal import OpenTelemetry
internal import ProtobufWire
internal import RecordFormat

/// Writes metrics as the `Metric` fields of OpenTelemetry's `ScopeMetrics`, with the field numbers of
/// metrics.proto. They keep their Prometheus names, which dashboards and alerts use.
final class OTLPMetricWriter: MetricWriter {
    private static let cumulative = 2

    private var metrics = ProtobufWriter()
    private var family: MetricFamily?
    private var points = ProtobufWriter()
    private let start: UInt64
    private let now: UInt64

    /// Takes times since the Unix epoch.
    init(startMilliseconds: Int64, nowMilliseconds: Int64) {
        start = .nanoseconds(milliseconds: startMilliseconds)
        now = .nanoseconds(milliseconds: nowMilliseconds)
    }

    func finish() -> [UInt8] {
        endFamily()
        return metrics.bytes
    }

    func begin(_ family: MetricFamily) {
        endFamily()
        self.family = family
    }

    func sample(_ labels: [MetricLabel], _ value: Int) {
        writePoint(labels, in: 7) { $0.write(6, fixed64: UInt64(truncatingIfNeeded: value)) }
    }

    func sample(_ labels: [MetricLabel], _ value: Double) {
        writePoint(labels, in: 7) { $0.write(4, fixed64: value.bitPattern) }
    }

    func sample(_ labels: [MetricLabel], _ histogram: HistogramTable.Histogram, scale: Double) {
        writePoint(labels, in: 9) {
            $0.write(4, fixed64: UInt64(clamping: histogram.count))
            $0.write(5, fixed64: (Double(histogram.sum) / scale).bitPattern)
            $0.write(6, packed: histogram.counts.map { UInt64(clamping: $0) })
            $0.write(7, packed: histogram.bounds.map { (Double($0) / scale).bitPattern })
        }
    }

    private func writePoint(
        _ labels: [MetricLabel], in field: Int, _ value: (inout ProtobufWriter) -> Void
    ) {
        var point = ProtobufWriter()
        point.write(2, fixed64: start)
        point.write(3, fixed64: now)
        value(&point)
        for label in labels { point.write(field, attribute: label.name.description, label.value) }
        points.write(1, bytes: point.bytes)
    }

    private func endFamily() {
        guard let family, !points.bytes.isEmpty else { return }
        if family.kind != .gauge { points.write(2, integer: Self.cumulative) }
        // is_monotonic
        if family.kind == .counter { points.write(3, integer: 1) }
        let words = family.name.description.split(separator: "_")
        metrics.write(2) {
            $0.write(1, text: family.name.description)
            $0.write(2, text: family.meaning.description)
            $0.write(3, text: words.contains("seconds") ? "s" : words.contains("bytes") ? "By" : "")
            $0.write(family.kind == .gauge ? 5 : family.kind == .counter ? 7 : 9, bytes: points.bytes)
        }
        points = ProtobufWriter()
    }
}
