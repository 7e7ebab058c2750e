internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import RaftController
internal import Transport

/// Sends a command of this broker to the active controller, and retries while there is none. On the first
/// lane.
///
/// A retry may repeat a command whose answer was lost: each `BrokerCommand` allows for that.
final class ControllerCall<Command: BrokerCommand> {
    private let host: ControllerHost
    private let command: Command
    private let client: Caller?
    private let deadline: UInt64
    private let completion: (Result<Command.Outcome, CommandRefusal>) -> Void
    private var backoff = Backoff(first: 20, longest: 320)

    /// For the answer of another node.
    private static var answerMilliseconds: Int64 { 5_000 }

    /// - Parameters:
    ///   - milliseconds: after so long without an active controller the last refusal is the answer.
    ///   - completion: called once, on this lane.
    init(
        _ host: ControllerHost, _ command: Command, for client: Caller?, milliseconds: Int64,
        completion: @escaping (Result<Command.Outcome, CommandRefusal>) -> Void
    ) {
        self.host = host
        self.command = command
        self.client = client
        deadline = host.core.lane.moment(afterMilliseconds: milliseconds)
        self.completion = completion
    }

    func attempt() {
        switch host.route {
        case .here: command.submit(to: host) { [self] in completeOrRetry($0) }
        case .unknown: completeOrRetry(.failure(CommandRefusal(.notController, "no controller is known")))
        case .node(let leader, let address):
            guard Command.Request.apiKey == .createTopics else {
                // Heartbeats must not wait behind bulky requests.
                let use: PeerLinks.Use =
                    switch Command.Request.apiKey {
                    case .commitRemoteLog, .deleteTopics, .registerLosses: .commands
                    case .alterPartition, .assignReplicasToDirs: .replicaReports
                    default: .membership
                    }
                return ask(leader, at: address, use) { [self] in completeOrRetry($0) }
            }
            // Created topics must be known to this node when the answer arrives, as for a client's request.
            guard host.kafka.contains(leader), client == nil else { return forward(to: leader, at: address) }
            // Kafka accepts no Envelope without a client's principal.
            ask(leader, at: address, .commands) { [self] result in
                host.catchUp(withKafka: leader, at: address) { [self] in completeOrRetry(result) }
            }
        }
    }

    private func ask(
        _ leader: Int32, at address: NodeAddress, _ use: PeerLinks.Use,
        _ done: @escaping (Result<Command.Outcome, CommandRefusal>) -> Void
    ) {
        let adapt: (inout Command.Request, Int16) -> Void = { [host] request, version in
            Command.adapt(&request, to: version, forKafka: host.kafka.contains(leader))
        }
        let exchange = TypedExchange(
            command.request(clusterID: host.core.clusterID), versions: Command.Request.versions, adapt: adapt,
            pieces: [], milliseconds: Self.answerMilliseconds, sent: nil
        ) { [self] result in done(outcome(of: result)) }
        host.core.peers.send(exchange, to: leader, at: address, use)
    }

    private func outcome(
        of result: Result<Answer<Command.Request.Response>, LinkError>
    ) -> Result<Command.Outcome, CommandRefusal> {
        switch result {
        case .failure(let error): return .failure(CommandRefusal(.notController, "\(error)"))
        case .success(let answer):
            do throws(CommandRefusal) {
                return .success(try command.outcome(answer.body))
            } catch {
                // `BrokerMembership` knows which refusals of its requests are usual, and logs the others.
                let api = Command.Request.apiKey
                if api != .brokerRegistration, api != .brokerHeartbeat {
                    host.core.peers.noteRefusal(error.code, of: api)
                }
                return .failure(error)
            }
        }
    }

    private func forward(to leader: Int32, at address: NodeAddress) {
        let version = Command.Request.versions.upperBound
        let frame: [UInt8]
        do throws(ProtocolError) {
            frame = try host.core.frame(command.request(clusterID: host.core.clusterID), version: version)
        } catch {
            return completion(.failure(CommandRefusal(.invalidRequest, "\(error)")))
        }
        var envelope = EnvelopeRequest(requestData: frame)
        if let client {
            envelope.requestPrincipal = client.serializedPrincipal
            envelope.clientHostAddress = client.host.bytes
        }
        host.forward(envelope, to: leader, at: address, .commands) { [self] result in
            guard case .success(let response) = result else {
                return completeOrRetry(
                    .failure(CommandRefusal(.notController, "node \(leader) is not the active controller")))
            }
            completeOrRetry(outcome(in: response, version: version))
        }
    }

    private func outcome(
        in response: [UInt8], version: Int16
    ) -> Result<Command.Outcome, CommandRefusal> {
        let body: Command.Request.Response
        do throws(ProtocolError) {
            let bytes = response.span.bytes
            let header = try ResponseHeader(
                parsing: bytes, apiKey: Command.Request.apiKey, version: version)
            body = try Command.Request.Response(decoding: bytes, version: version, from: header.bodyPosition)
        } catch {
            return .failure(CommandRefusal(.unknownServerError, "\(error)"))
        }
        do throws(CommandRefusal) {
            return .success(try command.outcome(body))
        } catch {
            return .failure(error)
        }
    }

    private func completeOrRetry(_ result: Result<Command.Outcome, CommandRefusal>) {
        let lane = host.core.lane
        guard case .failure(let refusal) = result, refusal.isAboutLeadership,
            !host.controller.isOnlyVoter, lane.now < deadline
        else { return completion(result) }
        lane.schedule(afterMilliseconds: backoff.next()) { [self] in attempt() }
    }
}
