internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import RaftController

/// UpdateFeatures (KIP-584) and UnregisterBroker (KIP-185).
enum ClusterHandlers {
    static let served = [
        ServedAPI(0...2, .cluster(.alter), .controller) { (request: UpdateFeaturesRequest, context) in
            update(request, context)
        },
        ServedAPI(0...0, .cluster(.alter), .controller) { (request: UnregisterBrokerRequest, context) in
            unregister(request, context)
        },
    ]

    private static func update(_ request: UpdateFeaturesRequest, _ context: RequestContext) {
        var changes: [UpdateFeatures.Change] = []
        for update in request.featureUpdates {
            // Version 0 has a flag in its place.
            let number = context.version == 0 ? (update.allowDowngrade ? 2 : 1) : update.upgradeType
            guard let direction = UpdateFeatures.Direction(rawValue: number) else {
                let refusal = CommandRefusal(
                    .invalidRequest, "there is no type of upgrades \(number), only 1 to 3")
                return respond(request, refusal, context)
            }
            changes.append(.init(update.feature, level: update.maxVersionLevel, direction: direction))
        }
        let command = UpdateFeatures(changes, validateOnly: request.validateOnly)
        context.submit(command, ControllerCommandOptions(timeoutMilliseconds: request.timeoutMilliseconds)) {
            [changes] answer in
            if case .failure(let refusal) = answer.result { return respond(request, refusal, context) }
            if !request.validateOnly {
                for change in changes {
                    context.noteClusterChange(
                        .alter, [LogField("feature", change.feature), LogField("level", change.level)])
                }
            }
            respond(request, nil, context)
        }
    }

    /// All features are updated or none, so all have the same result.
    private static func respond(
        _ request: UpdateFeaturesRequest, _ refusal: CommandRefusal?, _ context: RequestContext
    ) {
        if let refusal { context.note("features not updated", refusal) }
        var response = UpdateFeaturesResponse(
            errorCode: refusal?.code ?? .none, errorMessage: refusal?.message)
        if context.version < 2 {
            response.results = request.featureUpdates.map {
                .init(feature: $0.feature, errorCode: refusal?.code ?? .none, errorMessage: refusal?.message)
            }
        }
        context.respond(response)
    }

    private static func unregister(_ request: UnregisterBrokerRequest, _ context: RequestContext) {
        let command = UnregisterBroker(brokerID: request.brokerID)
        context.submit(command) { answer in
            guard case .failure(let refusal) = answer.result else {
                context.noteClusterChange(.alter, [LogField("unregisteredBroker", request.brokerID)])
                return context.respond(UnregisterBrokerResponse(errorMessage: nil))
            }
            context.note("broker not unregistered", refusal)
            context.respond(
                UnregisterBrokerResponse(errorCode: refusal.code, errorMessage: refusal.message))
        }
    }
}
