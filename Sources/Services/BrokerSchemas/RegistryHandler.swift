internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import Schemas
internal import Security

/// SchemaRegistry, an API of dmq's own. HTTP, the commands and the Swift client all send their calls in it.
enum RegistryHandler {
    static let served = [
        // `SubjectAccess` has the permissions, which depend on the call.
        ServedAPI(0...0, .topic(.describe), [.anyBroker]) { (request: SchemaRegistryRequest, context) in
            let call: RegistryCall
            do throws(RegistryError) {
                call = try RegistryCall(
                    method: request.method, path: request.path,
                    parameters: request.parameters.map { ($0.name, $0.value) }, body: request.body)
            } catch {
                return context.respond(SchemaRegistryResponse(error.response))
            }
            if request.isForwarded { write(request, call, context) } else { serve(request, call, context) }
        }
    ]

    private static func write(
        _ request: SchemaRegistryRequest, _ call: RegistryCall, _ context: RequestContext
    ) {
        guard context.allowsOnCluster(.clusterAction) else {
            return DeniedRequest.answer(request, .clusterAction, context)
        }
        SchemaService.askHost(from: context.broker, stopped: WriteResult.notWritten("its writer is stopping"))
        {
            $0.writer.write(call, $1)
        } done: { result in
            if case .decided(let response) = result, response.status == 200, !context.isFromNode {
                audit(request, call, context)
            }
            context.respond(result.response)
        }
    }

    private static func serve(
        _ request: SchemaRegistryRequest, _ call: RegistryCall, _ context: RequestContext
    ) {
        let access = access(of: context)
        if !call.route.needsState,
            case .response(let response) = RegistryState().decide(call, access, RegistrySite(context.core))
        {
            return context.respond(SchemaRegistryResponse(response))
        }
        SchemaService.askHost(
            from: context.broker, stopped: RegistryHost.Ending.refused(RegistryHost.stopping)
        ) {
            $0.serve(request, call, access, done: $1)
        } done: { ending in
            switch ending {
            case .answered(let response): context.respond(SchemaRegistryResponse(response))
            case .written(let response):
                if response.status == 200 { audit(request, call, context) }
                context.respond(SchemaRegistryResponse(response))
            case .refused(let error):
                if let denial = error.denial {
                    context.noteDenial(of: denial.permission.operation, .topic, denial.topic)
                }
                if error.code == .timedOut { audit(request, call, context, [LogField("outcome", "unknown")]) }
                context.respond(SchemaRegistryResponse(error.response))
            }
        }
    }

    private static func audit(
        _ request: SchemaRegistryRequest, _ call: RegistryCall, _ context: RequestContext,
        _ details: [LogField] = []
    ) {
        guard let permission = call.route.permission else { return }
        let path = request.path.joined(separator: "/") + (call.flag("permanent") ? "?permanent=true" : "")
        context.noteChange(
            permission.operation, .topic, SubjectAccess.topic(of: call.subject),
            [LogField("call", "\(request.method) /\(path)")] + details)
    }

    /// The caller's present permissions, in a form that a worker can use.
    private static func access(of context: RequestContext) -> SubjectAccess {
        guard let policy = context.broker.accessPolicy else { return .unlimited }
        let (list, caller) = (context.core.metadata.accessControl.list, context.caller)
        return SubjectAccess(user: "\(caller.principal)") { permission, topic in
            list.allows(
                permission.operation, on: .topic, topic, to: caller.principal, former: caller.formerPrincipal,
                from: caller.host, policy)
        }
    }
}

extension SubjectAccess.Permission {
    fileprivate var operation: AccessOperation {
        switch self {
        case .describe: .describe
        case .write: .write
        case .delete: .delete
        case .alterConfigurations: .alterConfigurations
        }
    }
}

extension SchemaRegistryResponse {
    init(_ response: RegistryResponse) { self.init(status: Int16(response.status), body: response.body) }
}
