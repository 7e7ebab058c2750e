internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import Mirror
internal import RaftController
internal import RecordFormat
internal import Security
internal import Settings
internal import Transport

/// ManageMirror for operators; UpdateMirror and MirrorProgress between nodes. APIs of dmq's own.
enum MirrorHandlers {
    static let served = [
        ServedAPI(0...0, .cluster(.describe)) { (request: ManageMirrorRequest, context) in
            do throws(MirrorFailure) {
                let order = try MirrorOrder(request)
                // Dry runs too, because they make the broker connect to an address.
                guard order.operation == .describe || context.allowsOnCluster(.alter) else {
                    return DeniedRequest.answer(request, .alter, context)
                }
                try MirrorRequest(order, context).begin()
            } catch {
                refuse(error, context)
            }
        },
        // Not forwarded: a broker looks for the active controller itself.
        ServedAPI(0...1, .cluster(.clusterAction), .duringStart) { (request: UpdateMirrorRequest, context) in
            context.submit(UpdateMirror(request)) { answer in
                switch answer.result {
                case .success(let revision): context.respond(UpdateMirrorResponse(revision: revision))
                case .failure(let refusal):
                    context.respond(
                        UpdateMirrorResponse(
                            errorCode: refusal.code, errorMessage: MirrorFailure(refusal.message).description)
                    )
                }
            }
        },
        ServedAPI(0...1, .cluster(.clusterAction)) { (request: MirrorProgressRequest, context) in
            TargetCluster(name: request.name, broker: context.broker).answer(request) { context.respond($0) }
        },
    ]

    fileprivate static func refuse(_ failure: MirrorFailure, _ context: RequestContext) {
        context.note("mirror request refused", CommandRefusal(failure.code, failure.description))
        context.respond(ManageMirrorResponse(errorCode: failure.code, errorMessage: failure.description))
    }
}

/// One ManageMirror request: tries the source, asks the leaders, has the controller commit, and describes.
private final class MirrorRequest {
    private let order: MirrorOrder
    private let context: RequestContext
    private let target: TargetCluster
    private var source: SourceView?
    /// Bounds the attempts while the supervisor changes the mirror too, and the wait for the metadata.
    private var attemptsLeft = 250

    private static let pauseMilliseconds: Int64 = 20

    init(_ order: MirrorOrder, _ context: RequestContext) {
        self.order = order
        self.context = context
        target = TargetCluster(name: order.request.name, broker: context.broker)
    }

    func begin() throws(MirrorFailure) {
        let core = context.core
        if order.operation == .describe {
            if !target.name.isEmpty, target.view == nil { throw order.unknownMirror }
            return describe()
        }
        guard order.namesSource else { return plan() }
        for asked in order.request.topics {
            if core.metadata.isProtected(topic: asked.name) {
                throw MirrorFailure(TopicProtection.refusal(asked.name, "cut its logs"))
            }
            if let topic = core.metadata.topics[asked.name],
                core.topicSettings(topic)[TopicSettings.remoteStorageEnable]
            {
                throw MirrorFailure("topic \(topic.name) is tiered, and cannot follow a mirror")
            }
        }
        let definition = try order.definition(core.metadata)
        let cluster = SourceCluster(definition, context.broker)
        cluster.describe(nil, attempts: definition.list(.source).count) { [self] result in
            source = try? result.get()
            func end(_ failure: MirrorFailure?) {
                cluster.close()
                if let failure { MirrorHandlers.refuse(failure, context) } else { plan() }
            }
            if case .failure(let failure) = result { return end(failure) }
            if isOwnCluster { return end(MirrorFailure("the source is this cluster itself")) }
            guard order.operation == .create, definition[.acls] != "false", context.broker.accessPolicy == nil
            else { return end(nil) }
            cluster.ask(TopicFollower.allRules, 1...3, of: nil) { answer in
                let hasRules = (try? answer.get())?.body.resources.isEmpty == false
                end(hasRules ? MirrorFailure(TopicFollower.missingAuthorizer) : nil)
            }
        }
    }

    /// Clusters that were made from the same example share their ID, so the addresses count too.
    private var isOwnCluster: Bool {
        guard let source, source.clusterID == context.core.clusterID else { return false }
        return source.brokers.contains { node in
            let endpoints = context.core.metadata.brokers[node.nodeID]?.endpoints ?? []
            return endpoints.contains { $0.host == node.host && Int32($0.port) == node.port }
        }
    }

    private func plan() {
        target.gatherReports { [self] reports in
            do throws(MirrorFailure) {
                guard let update = try order.update(context.core.metadata, reports, source: source) else {
                    return describe()
                }
                if order.request.validateOnly { return try preview() }
                target.update(update) { [self] in takeOutcome($0) }
            } catch {
                MirrorHandlers.refuse(error, context)
            }
        }
    }

    private func takeOutcome(_ result: Result<Int64, CommandRefusal>) {
        switch result {
        case .success(let revision):
            let fields = [LogField("mirror", target.name), LogField("change", "\(order.operation)")]
            context.core.logger.log(.info, "mirror changed", fields)
            context.noteClusterChange(.alter, fields)
            awaitMetadata(revision)
        case .failure(let refusal) where refusal.code == .invalidUpdateVersion && attemptsLeft > 0:
            later { [self] in plan() }
        case .failure(let refusal):
            MirrorHandlers.refuse(MirrorFailure(refusal.message, code: refusal.code), context)
        }
    }

    private func awaitMetadata(_ revision: Int64) {
        if context.core.metadataOffset.rawValue > revision || attemptsLeft <= 0 { return describe() }
        later { [self] in awaitMetadata(revision) }
    }

    private func later(_ step: @escaping () -> Void) {
        attemptsLeft -= 1
        context.core.lane.schedule(afterMilliseconds: Self.pauseMilliseconds, step)
    }

    /// For a new mirror, the topics that it would copy.
    private func preview() throws(MirrorFailure) {
        guard order.operation == .create, let source else { return describe() }
        var status = ManageMirrorResponse.Status(name: target.name, state: MirrorState.following.rawValue)
        let preview = try order.definition(context.core.metadata).preview(of: source, context.core.metadata)
        status.notes = preview.notes
        for name in preview.topics {
            let count = Int32(clamping: source.topics[name]?.partitionCount ?? 0)
            status.topics.append(
                .init(
                    name: name, stage: MirrorStage.following.rawValue, partitionCount: count, lagRecords: -1,
                    lagMilliseconds: -1))
        }
        context.respond(ManageMirrorResponse(mirrors: [status]))
    }

    private func describe() {
        let names = target.name.isEmpty ? context.core.metadata.mirrors.sorted.map(\.name) : [target.name]
        let limit = context.core.settings[BrokerSettings.mirrorLagLimitMilliseconds]
        var found: [ManageMirrorResponse.Status] = []
        forAll(names) { name, finish in
            let target = TargetCluster(name: name, broker: context.broker)
            guard let view = target.view else { return finish() }
            target.gatherReports { [order] reports in
                found.append(
                    view.status(
                        reports, includesPartitions: order.request.includesPartitions, lagLimit: limit))
                finish()
            }
        } then: { [context] in
            context.respond(ManageMirrorResponse(mirrors: found.sorted { $0.name < $1.name }))
        }
    }
}
