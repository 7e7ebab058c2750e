internal import Base
internal import BrokerCore
internal import KafkaProtocol
internal import OpenTelemetry
internal import RecordFormat
internal import Security
internal import Settings
internal import SystemIO
internal import Transport

/// GetTelemetrySubscriptions and PushTelemetry: the metrics of clients (KIP-714), which go to the collector.
/// A node without a collector does not name these APIs in ApiVersions, and asks for no metrics.
enum TelemetryHandlers {
    static let served = [
        ServedAPI(0...0, .everyone, .anyBroker) {
            (request: GetTelemetrySubscriptionsRequest, context) in
            subscriptions(request, context)
        },
        ServedAPI(0...0, .everyone, .anyBroker) { (request: PushTelemetryRequest, context) in
            let error = push(request, context)
            // Clients learn of a changed subscription by this error.
            if error != .none && error != .unknownSubscriptionID {
                context.logRefusal("telemetry refused") {
                    [LogField("error", error), LogField("reason", error.message)]
                }
            }
            context.respond(PushTelemetryResponse(errorCode: error))
        },
    ]

    /// zstd, lz4, gzip, snappy, as Kafka prefers them.
    private static let compressionTypes: [Int8] = [4, 3, 1, 2]
    /// By which the client's identity may enlarge a push: it is added to each resource.
    private static let identityByteLimit = 4 << 20

    private static func subscriptions(
        _ request: GetTelemetrySubscriptionsRequest, _ context: RequestContext
    ) {
        let id = request.clientInstanceID == .zero ? DirectoryFormat.newID() : request.clientInstanceID
        let instance = instance(id, context)
        guard instance.admitsQuestion(now: context.core.lane.timeSource.monotonicNanoseconds()) else {
            return context.respond(GetTelemetrySubscriptionsResponse(errorCode: .throttlingQuotaExceeded))
        }
        context.respond(
            GetTelemetrySubscriptionsResponse(
                clientInstanceID: id, subscriptionID: instance.subscriptionID,
                acceptedCompressionTypes: compressionTypes,
                pushIntervalMilliseconds: Int32(instance.options.milliseconds),
                telemetryMaxBytes: Int32(clamping: context.core.settings[BrokerSettings.telemetryBytes]),
                deltaTemporality: true, requestedMetrics: instance.options.metrics))
    }

    private static func push(_ request: PushTelemetryRequest, _ context: RequestContext) -> ErrorCode {
        let id = request.clientInstanceID
        // Kafka reserves these two.
        if id.high == 0 && id.low <= 1 { return .invalidRequest }
        let instance = instance(id, context)
        let error = instance.admit(request, now: context.core.lane.timeSource.monotonicNanoseconds())
        guard error == .none, let codec = request.codec else { return error }
        let pushed = request.metrics
        if pushed.count > context.core.settings[BrokerSettings.telemetryBytes] { return .telemetryTooLarge }
        // A client without a subscription cannot write to the collector.
        guard let telemetry = context.broker.serviceIfRunning(TelemetryService.self),
            !instance.options.metrics.isEmpty, !pushed.isEmpty
        else { return .none }
        var labels = identity(id, context)
        labels["principal"] = "\(context.caller.principal)"
        labels["node_id"] = "\(context.core.nodeID)"
        do {
            let metrics = try telemetry.decompressor.withDecompressed(pushed.span.bytes, codec: codec) {
                [UInt8](copying: $0)
            }
            let export = try PushedMetrics.labelled(
                metrics, Array(labels), maximumByteCount: metrics.count + identityByteLimit)
            if !export.isEmpty { telemetry.node.exporter.submit(export, .clients) }
            return .none
        } catch RecordBatchError.decompressedTooLarge, ProtobufError.tooLarge {
            return .telemetryTooLarge
        } catch {
            return .invalidRecord
        }
    }

    /// The connection's instance; a new one for another ID, and after a change of the subscriptions.
    private static func instance(_ id: UniqueID, _ context: RequestContext) -> ClientInstance {
        let state = context.connection.context as? ConnectionState
        let telemetry = context.broker.serviceIfRunning(TelemetryService.self)
        let version = telemetry?.subscriptionVersion ?? 0
        if let known = state?.clientInstance as? ClientInstance, known.id == id,
            known.subscriptionVersion == version
        {
            return known
        }
        let options = telemetry?.options(for: identity(id, context)) ?? ClientInstance.Options()
        let instance = ClientInstance(id, options, subscriptionVersion: version)
        state?.clientInstance = instance
        return instance
    }

    /// The values of `MetricsSubscription.selectors`.
    private static func identity(_ id: UniqueID, _ context: RequestContext) -> [String: String] {
        let software = (context.connection.context as? ConnectionState)?.software
        let values = [
            "\(id)", context.caller.clientID, software?.name ?? "unknown", software?.version ?? "unknown",
            "\(context.caller.host)", "\(context.connection.peer.port)",
        ]
        return Dictionary(uniqueKeysWithValues: zip(MetricsSubscription.selectors, values))
    }
}
