internal import Base
internal import BrokerCore
internal import BrokerMetrics
internal import KafkaProtocol
internal import LogStorage
internal import NodeReport
internal import RaftController
internal import RecordFormat
internal import Security
internal import Settings
internal import Transport

/// Scrub, by which operators see damage, start the scrubbers and give up records. An API of dmq's own.
enum ScrubHandler {
    static let served = [
        // Nodes pass the request on under their own identity, which may have only ClusterAction.
        ServedAPI(0...0, .cluster(.clusterAction).or(.cluster(.describe)), .duringStart) {
            (request: ScrubRequest, context) in
            if let question = NodeQuestion(in: request),
                (question.node ?? context.core.nodeID) == context.core.nodeID
            {
                return NodeReporter.answer(question.subject, context)
            }
            guard context.broker.hasBegun else { return describeStart(request, context) }
            switch ScrubOperation(rawValue: request.operation) {
            case .describe: StrayWatch.afterNewLosses(on: context.broker) { describe(request, context) }
            case .start: start(request, context)
            case .giveUp: giveUp(request, isForced: false, context)
            case .giveUpByForce: giveUp(request, isForced: true, context)
            case nil:
                refuse(CommandRefusal(.invalidRequest, "there is no operation \(request.operation)"), context)
            }
        }
    ]

    private static var stopping: CommandRefusal {
        CommandRefusal(.brokerNotAvailable, "the node is stopping")
    }

    private static func describe(_ request: ScrubRequest, _ context: RequestContext) {
        var own = status(of: context.broker)
        LimitWatch.warnings(of: context.broker) { lines in
            let text = lines.joined(separator: "\n")
            if !text.isEmpty { own.unknownTaggedFields.append(NearLimitsField.make(text: text)) }
            let (transfer, cleanup) = context.broker.hooks.relayFailures()
            if let transfer { own.unknownTaggedFields.append(RelayFailureField.make(text: transfer)) }
            if let cleanup { own.unknownTaggedFields.append(RelayCleanupFailureField.make(text: cleanup)) }
            FindingReport.gather(context.broker) { findings in
                own.findings = findings + (request.includesPeers ? FindingReport.ofHiddenTopics(context) : [])
                respond(to: request, with: own, context)
            }
        }
    }

    /// A node that does not serve yet can only tell why.
    private static func describeStart(_ request: ScrubRequest, _ context: RequestContext) {
        guard request.operation == ScrubOperation.describe.rawValue, !request.includesPeers else {
            return context.connection.close(because: "the node is starting")
        }
        FindingReport.gather(context.broker) { findings in
            respond(
                [.init(nodeID: context.core.nodeID, errorCode: .brokerNotAvailable, findings: findings)],
                context)
        }
    }

    private static func respond(
        _ nodes: [ScrubResponse.Node], givenUp: [Range<Offset>] = [], _ context: RequestContext
    ) {
        var response = ScrubResponse(
            givenUp: givenUp.map { .init(startOffset: $0.lowerBound, endOffset: $0.upperBound) }, nodes: nodes
        )
        FindingReport.hideTopics(in: &response.nodes, from: context)
        context.respond(response)
    }

    private static func respond(
        to request: ScrubRequest, with own: ScrubResponse.Node, _ context: RequestContext
    ) {
        guard request.includesPeers else { return respond([own], context) }
        let lane = context.core.lane
        context.broker.controller.perform { host in
            guard let host else {
                lane.perform { refuse(stopping, context) }
                return
            }
            ScrubRelay.pass(request, from: host.quorumMember) { others in
                let nodes = (others + [own]).sorted { $0.nodeID < $1.nodeID }
                lane.perform { respond(nodes, context) }
            }
        }
    }

    private static func start(_ request: ScrubRequest, _ context: RequestContext) {
        let isPassedOn = !request.includesPeers && context.allowsOnCluster(.clusterAction, isNoted: false)
        guard isPassedOn || context.allowsOnCluster(.alter) else {
            return DeniedRequest.answer(request, .alter, context)
        }
        context.broker.service(IntegrityService.self).scrubNow()
        context.noteClusterChange(isPassedOn ? .clusterAction : .alter, [LogField("scrub", "start")])
        describe(request, context)
    }

    private static func giveUp(_ request: ScrubRequest, isForced: Bool, _ context: RequestContext) {
        guard context.allowsOnCluster(.alter) else { return DeniedRequest.answer(request, .alter, context) }
        // Records disappear, so the caller also needs the permission of DeleteRecords.
        guard context.allows(.delete, .topic, request.topic) else {
            let message = context.denial(of: .delete, on: "topic \(request.topic)")
            return DeniedRequest.answer(request, .topicAuthorizationFailed, message, context)
        }
        let partition = TopicPartition(topic: request.topic, partition: request.partitionIndex)
        guard context.core.knows(partition) else {
            return refuse(CommandRefusal(.unknownTopicOrPartition, "there is no such partition"), context)
        }
        context.broker.ask(partition, lost: Result<[Range<Offset>], CommandRefusal>.failure(stopping)) {
            $0.service(IntegrityService.self).giveUp(partition, isForced: isForced, then: $1)
        } done: { result in
            switch result {
            case .failure(let refusal): refuse(refusal, context)
            case .success(let ranges):
                for range in ranges {
                    context.noteChange(
                        .delete, .topic, partition.topic,
                        [
                            LogField("partition", partition.partition),
                            LogField("gaveUpOffsets", "\(range.lowerBound)-\(range.upperBound.rawValue - 1)"),
                        ])
                }
                respond([status(of: context.broker)], givenUp: ranges, context)
            }
        }
    }

    private static func status(of broker: BrokerLane) -> ScrubResponse.Node {
        let (core, status) = (broker.core, broker.service(IntegrityService.self).status)
        var node = ScrubResponse.Node(
            nodeID: core.nodeID, startTimeMilliseconds: broker.siblings.first.core.metrics.startTime,
            currentTimeMilliseconds: core.lane.timeSource.wallClockMilliseconds(),
            intervalMilliseconds: core.settings[BrokerSettings.scrubIntervalMilliseconds],
            isRunning: status.scrub.isRunning, verifiedBytes: status.scrub.verifiedByteCount,
            totalBytes: status.scrub.totalByteCount,
            finishedTimeMilliseconds: status.scrub.finishedMilliseconds ?? -1,
            foundCount: Int64(status.foundCount), repairedCount: Int64(status.repairedCount),
            copiedBytes: status.copiedByteCount,
            damage: status.damage.map {
                .init(
                    topic: $0.partition.topic, partitionIndex: $0.partition.partition,
                    startOffset: $0.offsets.lowerBound, endOffset: $0.offsets.upperBound, path: $0.path,
                    reason: $0.reason, obstacle: $0.obstacle)
            },
            repairs: status.recentRepairs.map {
                .init(timeMilliseconds: $0.timeMilliseconds, path: $0.path, reason: $0.reason)
            })
        node.damage += broker.hooks.bucket?.damage ?? []
        SetAsideHandler.describe(in: &node, core)
        let unmet = core.configuration.unmetSafeguards.joined(separator: "\n")
        if !unmet.isEmpty { node.unknownTaggedFields.append(UnmetSafeguardsField.make(text: unmet)) }
        return node
    }

    private static func refuse(_ refusal: CommandRefusal, _ context: RequestContext) {
        context.note("scrub request refused", refusal)
        context.respond(ScrubResponse(errorCode: refusal.code, errorMessage: refusal.message))
    }
}
