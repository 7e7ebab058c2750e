internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import RecordFormat
internal import Settings
internal import SystemIO

/// A lane's part of the export to OpenTelemetry: samples requests, and matches clients with the subscriptions
/// to metrics. Runs only on a node with `dmq.otlp.endpoint`.
package final class TelemetryService: LaneService, RequestTracer {
    static let apis = TelemetryHandlers.served

    static func metrics(of node: BrokerLanes) -> (any ServiceMetrics)? {
        ExportMetrics(exports: node.first.serviceIfRunning(TelemetryService.self)?.node.exporter.counts ?? [])
    }

    private unowned let broker: BrokerLane
    /// Shared by all lanes.
    let node: NodeTelemetry
    /// For the metrics of clients.
    let decompressor: Decompressor
    /// Changes with the subscriptions.
    private(set) var subscriptionVersion = 0
    private var subscriptions: [MetricsSubscription] = []
    private var generator: SeededGenerator
    private let sampledCount: UInt64

    private static let sampleScale: UInt64 = 1 << 40

    init?(_ broker: BrokerLane) {
        let core = broker.core
        let shared = broker.siblings.first.serviceIfRunning(TelemetryService.self)?.node
        guard let node = shared ?? NodeTelemetry(core.configuration, clusterID: core.clusterID, core.logger)
        else { return nil }
        self.broker = broker
        self.node = node
        generator = SeededGenerator(seed: SystemRandom.seed())
        let settings = core.settings
        decompressor = Decompressor(maximumByteCount: settings[BrokerSettings.telemetryBytes])
        sampledCount = UInt64(settings[BrokerSettings.otlpSampleRatio] * Double(Self.sampleScale))
        broker.hooks.tracer = self
    }

    var threads: (any ServiceThreads)? { node }

    func begin() {
        updateSubscriptions()
        if broker.index == 0 { node.scheduleMetrics(of: broker.siblings) }
    }

    func metadataChanged(_ delta: MetadataDelta) {
        if delta.configurations.contains(where: { $0.type == .clientMetrics }) { updateSubscriptions() }
    }

    /// Nil unless the request is sampled. Those of other nodes, which never pause, are not.
    func beginSpan(for caller: Caller) -> (any TracedRequest)? {
        caller.nodeID == nil && generator.chance(sampledCount, in: Self.sampleScale) ? RequestSpan() : nil
    }

    private func updateSubscriptions() {
        let core = broker.core
        subscriptionVersion += 1
        subscriptions = []
        for resource in core.metadata.configurations.resources where resource.type == .clientMetrics {
            do {
                subscriptions.append(try MetricsSubscription(core.metadata.configurations[resource]))
            } catch {
                // The first release stored subscriptions without checking them.
                guard core.lane.index == 0 else { continue }
                core.logger.log(
                    .warn, "subscription to client metrics ignored",
                    [LogField("name", resource.name), LogField("reason", error)])
            }
        }
    }

    /// The metrics of all subscriptions that match a client, at the shortest of their intervals.
    func options(for client: [String: String]) -> ClientInstance.Options {
        var options = ClientInstance.Options()
        for index in subscriptions.indices where subscriptions[index].matches(client) {
            options.metrics += subscriptions[index].metrics
            options.milliseconds = min(options.milliseconds, subscriptions[index].milliseconds)
        }
        options.metrics = options.metrics.contains("*") ? ["*"] : Set(options.metrics).sorted()
        return options
    }
}
