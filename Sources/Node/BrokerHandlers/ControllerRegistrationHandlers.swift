internal import Base
internal import BrokerCore
internal import KafkaProtocol
internal import RaftController

/// ControllerRegistration (KIP-919) and UnregisterController (KIP-1312).
enum ControllerRegistrationHandlers {
    static let served = [
        ServedAPI(0...0, .cluster(.clusterAction), .controller) {
            (request: ControllerRegistrationRequest, context) in register(request, context)
        },
        ServedAPI(0...0, .cluster(.alter), .controller) { (request: UnregisterControllerRequest, context) in
            unregister(request, context)
        },
    ]

    private static func register(_ request: ControllerRegistrationRequest, _ context: RequestContext) {
        context.submit(RegisterController(request)) { answer in
            guard case .failure(let refusal) = answer.result else {
                context.noteClusterChange(
                    .clusterAction, [LogField("registeredController", request.controllerID)])
                return context.respond(ControllerRegistrationResponse(errorMessage: nil))
            }
            context.note("controller not registered", refusal)
            context.respond(
                ControllerRegistrationResponse(errorCode: refusal.code, errorMessage: refusal.message))
        }
    }

    private static func unregister(_ request: UnregisterControllerRequest, _ context: RequestContext) {
        context.submit(UnregisterController(controllerID: request.controllerID)) { answer in
            guard case .failure(let refusal) = answer.result else {
                context.noteClusterChange(.alter, [LogField("unregisteredController", request.controllerID)])
                return context.respond(UnregisterControllerResponse(errorMessage: nil))
            }
            context.note("controller not unregistered", refusal)
            context.respond(
                UnregisterControllerResponse(errorCode: refusal.code, errorMessage: refusal.message))
        }
    }
}
