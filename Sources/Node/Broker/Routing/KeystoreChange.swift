internal import ClusterMetadata
internal import KafkaProtocol
internal import RaftController
internal import Security
internal import Settings
internal import SystemIO
internal import Transport

/// An AlterConfigs or IncrementalAlterConfigs request that names a keystore or truststore of this node
/// (KIP-226). The controller cannot read this node's files, so they are tried before it gets the request.
struct KeystoreChange: Sendable {
    private let context: RequestContext
    private let watch: NodeTLSWatch
    /// AlterConfigs is converted to this form.
    private let request: IncrementalAlterConfigsRequest
    /// The listeners whose stores are named, and the settings after the change.
    private let listeners: [String]
    private let settings: SettingValues

    /// Nil for other requests, and for those that the handler will refuse as malformed or forbidden.
    init?(_ frame: BufferSlice, _ parsed: RequestFrame, _ context: RequestContext) {
        guard let watch = context.broker.siblings.first.serviceIfRunning(NodeTLSWatch.self),
            context.allowsOnCluster(.alterConfigurations, isNoted: false),
            let request = try? Self.decode(frame, parsed, context)
        else { return nil }
        let core = context.core
        let own = request.resources.first {
            $0.resourceType == ConfigurationResourceType.broker.rawValue
                && $0.resourceName == "\(core.nodeID)"
        }
        var stored = parsed.apiKey == .alterConfigs ? [:] : core.settings.texts(in: .thisBroker)
        var listeners: [String] = []
        for source in core.configuration.security.tls.sources {
            for name in SettingValues.storeNames(listener: source.listener) {
                guard let entry = own?.configs.first(where: { $0.name == name }) else { continue }
                stored[name] =
                    entry.configOperation == ConfigurationOperation.set.rawValue ? entry.value : nil
                listeners.append(source.listener)
            }
        }
        if listeners.isEmpty { return nil }
        self.context = context
        self.watch = watch
        self.request = request
        self.listeners = listeners
        settings = core.settings.replacing(.thisBroker, with: stored).values
    }

    private static func decode(
        _ frame: BufferSlice, _ parsed: RequestFrame, _ context: RequestContext
    ) throws(ProtocolError) -> IncrementalAlterConfigsRequest {
        let limit = context.core.configuration.requestElementCount
        guard parsed.apiKey == .alterConfigs else {
            return try parsed.decode(
                IncrementalAlterConfigsRequest.self, from: frame.bytes, maximumElementCount: limit)
        }
        let whole = try parsed.decode(AlterConfigsRequest.self, from: frame.bytes, maximumElementCount: limit)
        return IncrementalAlterConfigsRequest(
            resources: whole.resources.map { resource in
                .init(
                    resourceType: resource.resourceType, resourceName: resource.resourceName,
                    configs: resource.configs.map { .init(name: $0.name, value: $0.value) })
            }, validateOnly: whole.validateOnly)
    }

    /// Calls `proceed` on the request's lane if the stores can be used, and refuses the whole request if not.
    func validate(then proceed: @escaping @Sendable () -> Void) {
        let lane = context.core.lane
        watch.validate(settings, listeners: listeners, reloads: !request.validateOnly) { reason in
            lane.perform { if let reason { refuse(reason) } else { proceed() } }
        }
    }

    private func refuse(_ fullReason: String) {
        // It quotes a path from the request, and must still fit into a string of the protocol.
        let maximumByteCount = 1_000
        let reason = String(decoding: fullReason.utf8.prefix(maximumByteCount), as: UTF8.self)
        context.note("settings not changed", CommandRefusal(.invalidConfig, reason))
        if context.header.rawAPIKey == APIKey.alterConfigs.rawValue {
            return context.respond(
                AlterConfigsResponse(
                    responses: request.resources.map {
                        .init(
                            errorCode: .invalidConfig, errorMessage: reason, resourceType: $0.resourceType,
                            resourceName: $0.resourceName)
                    }))
        }
        context.respond(
            IncrementalAlterConfigsResponse(
                responses: request.resources.map {
                    .init(
                        errorCode: .invalidConfig, errorMessage: reason, resourceType: $0.resourceType,
                        resourceName: $0.resourceName)
                }))
    }
}
