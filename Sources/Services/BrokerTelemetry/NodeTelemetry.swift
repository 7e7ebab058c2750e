internal import Base
internal import BrokerCore
internal import BrokerMetrics
internal import OpenTelemetry
internal import ProtobufWire
internal import RecordFormat
internal import Settings
internal import Synchronization
internal import SystemIO
internal import Transport

/// Encodes the metrics and spans of a node for the exporter, on a thread of its own. A node without
/// `dmq.otlp.endpoint` has none.
final class NodeTelemetry: ServiceThreads, @unchecked Sendable {
    // @unchecked: only the thread uses `decompressor`.

    /// Spans that wait to be encoded, and the bytes of their records: more are dropped.
    private static let waitingLimit = (count: 4096, byteCount: 32 << 20)

    let exporter: OTLPExporter
    private let thread = WorkerThreads(limit: 1, queueLimit: waitingLimit.count, name: "dmq-telemetry")
    private let waitingByteCount = Atomic(0)
    private let decompressor = Decompressor(maximumByteCount: RequestSpan.decompressedByteLimit)

    init?(_ configuration: BrokerConfiguration, clusterID: String, _ logger: Logger) {
        guard let endpoint = configuration.collector else { return nil }
        var resource = ProtobufWriter()
        for (key, value) in [
            ("service.name", "dmq"), ("service.version", Release.version),
            ("service.instance.id", "\(clusterID)/\(configuration.nodeID)"), ("host.name", Machine.hostName),
        ] { resource.write(1, attribute: key, value) }
        exporter = OTLPExporter(endpoint, resource: resource.bytes, logger: logger.named("otlp"))
    }

    /// Exports the node's metrics after each interval. On the first lane.
    func scheduleMetrics(of lanes: BrokerLanes) {
        let core = lanes.first.core
        let interval = core.configuration.settings[BrokerSettings.otlpMetricsMilliseconds]
        if interval == 0 { return }
        core.lane.schedule(afterMilliseconds: Int64(interval)) { [self, weak lanes] in
            guard let lanes else { return }
            if (try? thread.submit { [self] in exportMetrics(of: lanes) }) == true { return }
            exporter.noteDropped(.metrics)
            scheduleMetrics(of: lanes)
        }
    }

    private func exportMetrics(of lanes: BrokerLanes) {
        let first = lanes.first
        defer { first.perform { [self] _ in scheduleMetrics(of: lanes) } }
        guard let metrics = NodeMetrics(of: lanes) else { return }
        var writer = OTLPMetricWriter(
            startMilliseconds: first.core.metrics.startTime,
            nowMilliseconds: first.core.lane.timeSource.wallClockMilliseconds())
        metrics.write(to: &writer)
        exporter.submit(writer.finish(), .metrics)
    }

    /// Takes over a span that has ended.
    func export(_ span: RequestSpan) {
        let byteCount = span.recordByteCount
        let job: @Sendable () -> Void = { [self] in
            exporter.submit(span.encoded(decompressor), .traces)
            waitingByteCount.subtract(byteCount, ordering: .relaxed)
        }
        let fits = waitingByteCount.add(byteCount, ordering: .relaxed).newValue <= Self.waitingLimit.byteCount
        if fits, (try? thread.submit(job)) == true { return }
        waitingByteCount.subtract(byteCount, ordering: .relaxed)
        exporter.noteDropped(.traces)
    }

    /// Encodes the waiting spans and takes no more. Before the lanes end, because metrics wait for them.
    func finishBeforeLanes() { thread.finish() }

    func finishAfterLanes() { exporter.finish() }
}
