internal import Base
internal import ClusterMetadata
internal import RecordFormat
internal import Settings
internal import SystemIO

/// A lane's part of the export: samples requests, and matches clients with the subscriptions to metrics.
final class LaneTelemetry {
    let node: NodeTelemetry
    /// For the metrics of clients.
    let decompressor: Decompressor
    /// Changes with the subscriptions.
    private(set) var subscriptionVersion = 0
    private var subscriptions: [MetricsSubscription] = []
    private var generator: SeededGenerator
    private let sampledCount: UInt64

    private static let sampleScale: UInt64 = 1 << 40

    init(_ node: NodeTelemetry, _ settings: SettingValues, seed: UInt64 = SystemRandom.seed()) {
        generator = SeededGenerator(seed: seed)
        self.node = node
        decompressor = Decompressor(maximumByteCount: settings[BrokerSettings.telemetryBytes])
        sampledCount = UInt64(settings[BrokerSettings.otlpSampleRatio] * Double(Self.sampleScale))
    }

    /// Nil unless the request is sampled. Those of other nodes, which never pause, are not.
    func beginSpan(for caller: Caller) -> RequestSpan? {
        caller.nodeID == nil && generator.chance(sampledCount, in: Self.sampleScale) ? RequestSpan() : nil
    }

    func updateSubscriptions(_ core: LaneCore) {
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
    func terms(for client: [String: String]) -> ClientInstance.Options {
        var terms = ClientInstance.Options()
        for index in subscriptions.indices where subscriptions[index].matches(client) {
            terms.metrics += subscriptions[index].metrics
            terms.milliseconds = min(terms.milliseconds, subscriptions[index].milliseconds)
        }
        terms.metrics = terms.metrics.contains("*") ? ["*"] : Set(terms.metrics).sorted()
        return terms
    }
}
