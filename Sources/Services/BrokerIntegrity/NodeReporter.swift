internal import Base
internal import BrokerCore
internal import BrokerMetrics
internal import ClusterRules
internal import KafkaProtocol
internal import LogStorage
internal import NodeReport
internal import SystemIO
internal import Transport

/// Answers a `NodeQuestion` about this node. Each subject has a thread of its own, so that a hanging disk
/// does not cost the metrics, nor a hanging lane the facts about the machine.
enum NodeReporter {
    /// A bundle asks once for each subject. More questions than this mean that the thread hangs.
    private static let waitingLimit = 8
    private static let machineThread = WorkerThreads(limit: 1, queueLimit: waitingLimit, name: "dmq-machine")
    private static let metricsThread = WorkerThreads(limit: 1, queueLimit: waitingLimit, name: "dmq-metrics")

    static func answer(_ subject: NodeQuestion.Subject, _ context: RequestContext) {
        let (broker, node) = (context.broker, context.broker.siblings)
        switch subject {
        case .machine:
            let configuration = broker.core.configuration
            let others = [configuration.metadataOnlyPath, configuration.journalPath].compactMap(\.self)
            var facts = MachineFacts()
            facts.backEnd = broker.logLane.queue.name
            facts.laneCount = node.all.count
            facts.directories = configuration.directoryPaths + others
            respond(on: machineThread, context) { [facts] in .report(facts.json()) }
        case .metrics:
            guard broker.hasBegun else { return respond(.failure("the node is starting"), context) }
            if let stall = node.stall {
                return respond(.failure(stall.text), context)
            }
            respond(on: metricsThread, context) {
                guard let metrics = NodeMetrics(of: node) else { return .failure("the node is stopping") }
                var page = MetricsPage()
                metrics.write(to: &page)
                return .report(page.bytes)
            }
        }
    }

    private static func respond(
        on thread: WorkerThreads, _ context: RequestContext,
        _ work: @escaping @Sendable () -> NodeQuestion.Reply
    ) {
        let lane = context.core.lane
        let isTaken = try? thread.submit {
            let reply = work()
            lane.perform { respond(reply, context) }
        }
        if isTaken != true { respond(.failure("the node is still busy with earlier reports"), context) }
    }

    private static func respond(_ reply: NodeQuestion.Reply, _ context: RequestContext) {
        var node = ScrubResponse.Node(nodeID: context.core.nodeID)
        node.unknownTaggedFields = [reply.field]
        context.respond(ScrubResponse(nodes: [node]))
    }
}
