internal import BrokerCore
internal import KafkaProtocol
internal import RecordFormat
internal import Security
internal import SystemIO

/// Envelope: a client's request that another node has forwarded, because this node's controller is active
/// (KIP-590). The sender needs the permission for Envelope, and the client that for its own request.
enum EnvelopeHandler {
    static let served = [
        ServedAPI(0...0, .cluster(.clusterAction), .duringStart) { (request: EnvelopeRequest, context) in
            handle(request, context)
        }
    ]

    private static func handle(_ request: EnvelopeRequest, _ context: RequestContext) {
        // Forwarded again, it could circulate forever.
        if context.core.quorum.isControllerElsewhere {
            return context.respond(EnvelopeResponse(errorCode: .notController))
        }
        let frame = BufferSlice(
            IOBuffer(copying: request.requestData), 0..<request.requestData.count)
        do throws(ProtocolError) {
            let parsed = try RequestFrame(parsing: frame.bytes)
            guard let api = context.broker.siblings.apis[parsed.header.rawAPIKey],
                !api.traits.isDisjoint(with: [.controller, .inEnvelopes]),
                api.versions.contains(parsed.header.apiVersion)
            else { return context.respond(EnvelopeResponse(errorCode: .unsupportedVersion)) }
            guard let caller = Caller(request, clientID: parsed.header.clientID, sender: context.caller)
            else {
                return context.respond(EnvelopeResponse(errorCode: .principalDeserializationFailure))
            }
            // A node that starts does not know the access control entries yet. The other one tries again.
            if !context.broker.hasBegun, let policy = context.broker.accessPolicy,
                !policy.isSuperUser(caller.principal, former: caller.formerPrincipal)
            {
                return context.respond(EnvelopeResponse(errorCode: .notController))
            }
            try api.handle(
                context.opened(parsed.header, from: caller, byteCount: frame.byteCount), frame, parsed)
        } catch {
            context.logRefusal("forwarded request refused", .warn) {
                [.init("reason", error)]
            }
            context.respond(EnvelopeResponse(errorCode: .invalidRequest))
        }
    }
}
