internal import BrokerCore
internal import KafkaProtocol
internal import NodeLinks
internal import RaftController
internal import RecordFormat
internal import SystemIO
internal import Transport

/// Sends requests about sessions, leases and keys from any lane to the active controller.
struct CoordinationClient {
    let broker: BrokerLane

    /// A controller that has not answered for so long was replaced by another.
    private static let answerMilliseconds: Int64 = 5_000

    /// - Parameter completion: called once, on the asking lane. After NOT_CONTROLLER the request may be
    ///   repeated.
    func submit(_ request: CoordinateRequest, completion: @escaping @Sendable (CoordinateResponse) -> Void) {
        let lane = broker.core.lane
        let lanes = broker.siblings.transportLanes
        let isBarrier =
            request.operation == CoordinateOperation.readMetadataOffset.rawValue && !request.isForwarded
        broker.controller.perform { host in
            guard let host else {
                lane.perform { completion(.refusal(.brokerNotAvailable, "the node is shutting down")) }
                return
            }
            Self.decide(request, host) { response in
                guard isBarrier, response.errorCode == .none else {
                    lane.perform { completion(response) }
                    return
                }
                Self.wait(for: Offset(response.lastVersion), host, response) { response in
                    LaneBarrier.wait(for: lanes, then: lane) { completion(response) }
                }
            }
        }
    }

    /// Waits until this node has the metadata that the controller had when it answered.
    private static func wait(
        for offset: Offset, _ host: ControllerHost, _ response: CoordinateResponse,
        _ done: @escaping (CoordinateResponse) -> Void
    ) {
        host.feed.wait(for: offset, atMost: answerMilliseconds, host.core.lane) {
            let own = host.committedOffset
            if own >= offset { return done(response) }
            done(
                .refusal(
                    .requestTimedOut,
                    "this node has the metadata up to \(own) only, and \(offset) is committed"))
        }
    }

    private static func decide(
        _ request: CoordinateRequest, _ host: ControllerHost, _ done: @escaping (CoordinateResponse) -> Void
    ) {
        if request.isForwarded {
            return LeaseRequestHandler(controller: host.controller, respond: done).decide(request)
        }
        switch host.route {
        case .here: LeaseRequestHandler(controller: host.controller, respond: done).decide(request)
        case .unknown: done(.refusal(.notController, "there is no active controller at the moment"))
        case .node(let leader, let address) where host.kafka.contains(leader):
            decide(request, host, underKafka: leader, at: address, done)
        case .node(let leader, let address): forward(request, host, to: leader, at: address, done)
        }
    }

    /// Kafka's controller can only say how much of the metadata is committed.
    private static func decide(
        _ request: CoordinateRequest, _ host: ControllerHost, underKafka leader: Int32,
        at address: NodeAddress,
        _ done: @escaping (CoordinateResponse) -> Void
    ) {
        guard request.operation == CoordinateOperation.readMetadataOffset.rawValue else {
            let refusal = CommandRefusal(feature: "sessions, leases and keys", kafkaNode: leader)
            return done(.refusal(refusal.code, refusal.message))
        }
        host.askCommittedOffset(ofKafka: leader, at: address) { offset in
            guard let offset else { return done(.refusal(.notController, "the controller has not answered")) }
            var response = CoordinateResponse()
            response.lastVersion = offset.rawValue
            done(response)
        }
    }

    /// In an Envelope, like other requests that nodes forward to the controller.
    private static func forward(
        _ request: CoordinateRequest, _ host: ControllerHost, to leader: Int32, at address: NodeAddress,
        _ done: @escaping (CoordinateResponse) -> Void
    ) {
        var own = request
        own.isForwarded = true
        own.maxWaitMilliseconds = 0
        let frame: [UInt8]
        do throws(ProtocolError) {
            frame = try host.core.frame(own, version: 0)
        } catch {
            return done(.refusal(.invalidRequest, "\(error)"))
        }
        host.core.peers.ask(
            EnvelopeRequest(requestData: frame), of: leader, at: address, .commands,
            milliseconds: answerMilliseconds
        ) { done(response($0, to: request)) }
    }

    private static func response(
        _ result: Result<Answer<EnvelopeResponse>, LinkError>, to request: CoordinateRequest
    ) -> CoordinateResponse {
        do {
            let answer = try result.get().body
            guard answer.errorCode == .none, let bytes = answer.responseData else {
                let code = answer.errorCode == .none ? .unknownServerError : answer.errorCode
                return .refusal(code, "the controller has not accepted the request")
            }
            let header = try ResponseHeader(parsing: bytes.span.bytes, apiKey: .coordinate, version: 0)
            return try CoordinateResponse(
                decoding: bytes.span.bytes, version: 0, from: header.bodyPosition)
        } catch LinkError.unreachable(let attempts) {
            return .refusal(.notController, "the controller cannot be reached: \(attempts)")
        } catch {
            let mayBeRepeated = CoordinateOperation(rawValue: request.operation)?.mayBeRepeated ?? false
            return .refusal(
                mayBeRepeated && error is LinkError ? .notController : .requestTimedOut,
                "the controller has not answered: \(error); the request may still take effect")
        }
    }
}
