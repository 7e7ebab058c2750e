internal import ClusterMetadata
internal import KafkaProtocol
internal import RaftController
internal import Security
internal import Settings
internal import SystemIO

/// An AlterConfigs or IncrementalAlterConfigs request at the node that received it, which checks what the
/// controller cannot know.
struct SettingsChange: Sendable {
    let context: RequestContext
    /// AlterConfigs is converted to this form.
    let request: IncrementalAlterConfigsRequest

    /// Nil if the request is malformed, or the caller may not change nodes. The handler refuses both.
    init?(_ frame: BufferSlice, _ parsed: RequestFrame, _ context: RequestContext) {
        guard context.allowsOnCluster(.alterConfigurations, isNoted: false),
            let request = try? Self.decode(frame, parsed, context)
        else { return nil }
        self.context = context
        self.request = request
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

    /// The changes to the settings of this node.
    var ownEntries: [IncrementalAlterConfigsRequest.AlterableConfig] {
        let (type, name) = (ConfigurationResourceType.broker.rawValue, "\(context.core.nodeID)")
        return request.resources.first { $0.resourceType == type && $0.resourceName == name }?.configs ?? []
    }

    /// Why a new value of `cordoned.log.dirs` is refused: a mistyped path would cordon nothing.
    var cordonProblem: String? {
        let key = BrokerSettings.cordonedDirectories.name
        guard let entry = ownEntries.first(where: { $0.name == key }),
            [.set, .append].contains(ConfigurationOperation(rawValue: entry.configOperation)),
            let paths = [String](settingText: entry.value ?? ""),
            let unknown = context.core.configuration.unknownDirectory(among: paths)
        else { return nil }
        return "\(key) names a path that is not in log.dirs: \(unknown)"
    }

    /// Refuses the whole request.
    func refuse(_ fullReason: String) {
        // It quotes a path from the request, and must still fit into a string of the protocol.
        let maximumByteCount = 1_000
        let reason = String(decoding: fullReason.utf8.prefix(maximumByteCount), as: UTF8.self)
        context.note("settings not changed", CommandRefusal(.invalidRequest, reason))
        if context.header.rawAPIKey == APIKey.alterConfigs.rawValue {
            return context.respond(
                AlterConfigsResponse(
                    responses: request.resources.map {
                        .init(
                            errorCode: .invalidRequest, errorMessage: reason, resourceType: $0.resourceType,
                            resourceName: $0.resourceName)
                    }))
        }
        context.respond(
            IncrementalAlterConfigsResponse(
                responses: request.resources.map {
                    .init(
                        errorCode: .invalidRequest, errorMessage: reason, resourceType: $0.resourceType,
                        resourceName: $0.resourceName)
                }))
    }
}
