internal import BrokerCore

/// What the node has sent to its collector.
struct ExportMetrics: ServiceMetrics {
    /// By `OTLPSignal`; empty without a collector.
    let exports: [OTLPExporter.Counts]

    func write(to writer: inout some MetricWriter) {
        writer.begin(
            MetricFamily(
                "dmq_otlp_items_total", .counter,
                "spans, sets of the node's metrics and pushes of clients, exported or dropped"))
        for (signal, counts) in zip(OTLPSignal.allCases, exports) {
            writer.sample([("signal", "\(signal)"), ("outcome", "exported")], counts.exported)
            writer.sample([("signal", "\(signal)"), ("outcome", "dropped")], counts.dropped)
        }
    }
}
