internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import RaftController
internal import Security
internal import Transport

/// Balance, by which operators see and steer the balancer, and ReportLoad, by which brokers inform it.
/// APIs of dmq's own.
enum BalanceHandlers {
    static let served = [
        ServedAPI(0...0, .cluster(.describe), [.controller, .alwaysListed]) {
            (request: BalanceRequest, context) in
            balance(request, context)
        },
        // Not forwarded: a broker looks for the active controller itself.
        ServedAPI(0...0, .cluster(.clusterAction), [.duringStart, .alwaysListed]) {
            (request: ReportLoadRequest, context) in
            let lane = context.core.lane
            context.broker.controller.perform { host in
                let response = host?.answer(request) ?? ReportLoadResponse(errorCode: .notController)
                lane.perform { context.respond(response) }
            }
        },
    ]

    private static func balance(_ request: BalanceRequest, _ context: RequestContext) {
        guard let operation = BalanceOperation(rawValue: request.operation) else {
            return refuse(
                CommandRefusal(.invalidRequest, "there is no operation \(request.operation)"), context)
        }
        guard let command = command(operation, request) else { return describe(request, context) }
        if request.validateOnly { return dryRun(command, request, context) }
        guard context.allowsOnCluster(.alter) else { return DeniedRequest.answer(request, .alter, context) }
        context.submit(command) { answer in
            switch answer.result {
            case .failure(let refusal): refuse(refusal, context)
            case .success(let count):
                var fields = [LogField("balancer", "\(operation)")]
                if operation == .drain || operation == .endDrain {
                    fields.append(LogField("broker", request.brokerID))
                }
                context.core.logger.log(.info, "balancer steered", fields)
                context.noteClusterChange(.alter, fields)
                describe(request, context, changedCount: count)
            }
        }
    }

    /// Nil for `describe`.
    private static func command(_ operation: BalanceOperation, _ request: BalanceRequest) -> SteerBalancer? {
        switch operation {
        case .describe: nil
        case .start: .start(request.includesLoad ? .load : .plain)
        case .pause: .pause
        case .resume: .resume
        case .cancel: .cancel
        case .drain:
            .drain(request.brokerID, replacement: request.replacementID < 0 ? nil : request.replacementID)
        case .endDrain: .endDrain(request.brokerID)
        case .release: .release(request.topics)
        }
    }

    private static func describe(_ request: BalanceRequest, _ context: RequestContext, changedCount: Int = 0)
    {
        ask(context) { balancer, reply in
            balancer.refresh { refusal in
                if let refusal { return reply(.failure(refusal)) }
                var status = balancer.status(moveLimit: Int(request.maxMoves))
                status.changedCount = Int32(clamping: changedCount)
                reply(.success(status))
            }
        }
    }

    private static func dryRun(_ command: SteerBalancer, _ request: BalanceRequest, _ context: RequestContext)
    {
        ask(context) { balancer, reply in
            let steering: BalancerImage
            do throws(CommandRefusal) {
                steering = try command.state(after: balancer.image)
            } catch {
                return reply(.failure(error))
            }
            balancer.dryRun(steering) { result in
                reply(result.map { balancer.status($0, steering, moveLimit: Int(request.maxMoves)) })
            }
        }
    }

    private typealias Reply = @Sendable (Result<BalanceResponse, CommandRefusal>) -> Void

    /// Runs `work` on the balancer's lane, and answers the request with what it replies.
    private static func ask(
        _ context: RequestContext, _ work: @escaping @Sendable (Balancer, @escaping Reply) -> Void
    ) {
        let lane = context.core.lane
        let reply: Reply = { result in
            lane.perform {
                switch result {
                case .success(let status): context.respond(status)
                case .failure(let refusal): refuse(refusal, context)
                }
            }
        }
        context.broker.controller.perform { host in
            guard let balancer = host?.balancer else { return reply(.failure(Balancer.inactive)) }
            work(balancer, reply)
        }
    }

    private static func refuse(_ refusal: CommandRefusal, _ context: RequestContext) {
        // A controller of Kafka refuses the forwarded request, which then ends here.
        let refusal = refusal.isAboutLeadership ? Balancer.inactive : refusal
        context.note("balancer request refused", refusal)
        context.respond(BalanceResponse(errorCode: refusal.code, errorMessage: refusal.message))
    }
}
