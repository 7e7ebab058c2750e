internal import Base
internal import KafkaProtocol
internal import RaftController
internal import RecordFormat
internal import SystemIO
internal import Transport

/// A client's request that only the active controller can answer, forwarded to its node (KIP-590). On the
/// first lane.
final class ForwardedRequest: @unchecked Sendable {
    // @unchecked: created on the client's lane, touched on the first one from then on.

    private let context: RequestContext
    private let envelope: EnvelopeRequest
    private let serveHere: @Sendable () -> Void
    /// Set by the first attempt.
    private var deadline: UInt64?
    private var backoff = Backoff(first: 20, longest: 320)

    /// How long an active controller is looked for. An election takes less than a second.
    private static let searchMilliseconds: Int64 = 5_000

    /// - Parameter serveHere: has this node serve the request, on the client's lane: its controller has
    ///   become active, or there is none and the request is refused.
    init(_ frame: BufferSlice, _ context: RequestContext, serveHere: @escaping @Sendable () -> Void) {
        self.context = context
        self.serveHere = serveHere
        var envelope = EnvelopeRequest(
            requestData: [UInt8](copying: frame.bytes),
            requestPrincipal: context.caller.serializedPrincipal,
            clientHostAddress: context.caller.host.bytes)
        if context.header.apiKey == .createTopics {
            let token = SystemRandom.seed()
            envelope.unknownTaggedFields = [RetryTokenField.make(Int64(bitPattern: token))]
            // This node may be the next controller.
            context.setRetryToken(token)
        }
        self.envelope = envelope
    }

    /// Makes an attempt. On the client's lane.
    func start() {
        context.broker.controller.perform { [self] host in
            guard let host else { return giveUp() }
            deadline = deadline ?? host.core.lane.moment(afterMilliseconds: Self.searchMilliseconds)
            attempt(host)
        }
    }

    private func attempt(_ host: ControllerHost) {
        switch host.route {
        case .here: giveUp()
        case .unknown: retry(host)
        case .node(let leader, let address):
            // This node explains why the feature is off.
            if host.kafka.contains(leader), context.header.apiKey.flatMap(OwnFeatures.name) != nil {
                return giveUp()
            }
            let use: PeerLinks.Use = context.header.apiKey == .electLeaders ? .leaderElections : .commands
            host.forward(envelope, to: leader, at: address, use) { [self] result in
                if case .failure(let refusal) = result, refusal.code == .unsupportedVersion,
                    host.kafka.contains(leader)
                {
                    return disconnect()
                }
                guard case .success(let response) = result else { return retry(host) }
                let lanes = context.broker.siblings.transportLanes
                LaneBarrier.wait(for: lanes, then: context.core.lane) { [context] in
                    context.ticket.complete(copying: response.span.bytes)
                    context.sentByteCount = MessageWriter.lengthPrefixByteCount + response.count
                    context.noteResponse()
                }
            }
        }
    }

    private func retry(_ host: ControllerHost) {
        let lane = host.core.lane
        guard let deadline, lane.now < deadline else { return giveUp() }
        lane.schedule(afterMilliseconds: backoff.next()) { [self] in
            // A client that has given up may have undone its request since, as by bringing a topic back.
            context.core.lane.perform { [self] in if !context.connection.isClosed { start() } }
        }
    }

    /// The client has chosen its version under another controller. As with Kafka's brokers, it learns the
    /// present versions when it connects again.
    private func disconnect() {
        context.core.lane.perform { [context] in
            context.connection.close(because: "the controller does not serve this version of the request")
        }
    }

    /// This node may have become the active controller, so the client must still wait for the answer.
    private func giveUp() {
        context.core.lane.perform { [self] in if !context.connection.isClosed { serveHere() } }
    }
}
