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
    private let deadline: UInt64
    private let completion: (Result<Command.Outcome, CommandRefusal>) -> Void
    private var pause = firstPause

    /// In milliseconds: an election takes some hundred.
    private static var firstPause: Int64 { 20 }
    private static var longestPause: Int64 { 320 }
    /// For the answer of another node.
    private static var answerMilliseconds: Int64 { 5_000 }

    /// - Parameters:
    ///   - milliseconds: after so long without an active controller the last refusal is the answer.
    ///   - completion: called once, on this lane.
    init(
        _ host: ControllerHost, _ command: Command, milliseconds: Int64,
        completion: @escaping (Result<Command.Outcome, CommandRefusal>) -> Void
    ) {
        self.host = host
        self.command = command
        deadline = host.core.lane.moment(afterMilliseconds: milliseconds)
        self.completion = completion
    }

    func attempt() {
        switch host.route {
        case .here: command.submit(to: host) { [self] in completeOrRetry($0) }
        case .unknown: completeOrRetry(.failure(CommandRefusal(.notController, "no controller is known")))
        case .node(let leader, let address):
            // Created topics must be known to this node when the answer arrives, as for a client's request.
            if Command.Request.apiKey == .createTopics {
                forward(to: leader, at: address)
            } else {
                ask(leader, at: address)
            }
        }
    }

    private func ask(_ leader: Int32, at address: NodeAddress) {
        // Heartbeats must not wait behind these.
        let isBulky = Command.Request.apiKey == .commitRemoteLog
        host.core.peers.ask(
            command.request(clusterID: host.core.clusterID), of: leader, at: address,
            isBulky ? .commands : .membership,
            milliseconds: Self.answerMilliseconds
        ) { [self] result in
            switch result {
            case .failure(let error): completeOrRetry(.failure(CommandRefusal(.notController, "\(error)")))
            case .success(let answer):
                do throws(CommandRefusal) {
                    completeOrRetry(.success(try command.outcome(answer.body)))
                } catch {
                    completeOrRetry(.failure(error))
                }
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
        host.forward(EnvelopeRequest(requestData: frame), to: leader, at: address) { [self] response in
            guard let response else {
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
        lane.schedule(afterMilliseconds: pause) { [self] in attempt() }
        pause = min(2 * pause, Self.longestPause)
    }
}
