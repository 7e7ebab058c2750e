internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import ClusterRules
internal import KafkaProtocol
internal import LogStorage
internal import Mirror
internal import RaftController
internal import RecordFormat
internal import Security
internal import Settings
internal import Transport

/// Metadata and DescribeCluster: the topics of the cluster and the addresses of its nodes.
enum MetadataHandler {
    static let served = [
        ServedAPI(0...13, .topic(.describe), .anyBroker) { (request: MetadataRequest, context) in
            metadata(request, context)
        },
        ServedAPI(0...2, .everyone, .anyBroker) { (request: DescribeClusterRequest, context) in
            describeCluster(request, context)
        },
    ]

    /// Stands for the operations that a caller is authorized for, if the request does not ask for them.
    static let operationsNotAsked = Int32.min

    // MARK: Metadata

    /// A client that asks again may do so because a leader was killed, see `LostBrokers`. The sockets of a
    /// killed process close one after another, so this node may notice it a moment later than the client.
    private static let noticeMilliseconds: Int64 = 5

    private static func metadata(_ request: MetadataRequest, _ context: RequestContext) {
        guard context.core.knowsCluster else {
            return context.connection.close(because: "the node is starting")
        }
        let state = context.connection.context as? ConnectionState
        let asksAgain = state?.hasAskedForMetadata ?? false
        state?.hasAskedForMetadata = true
        let own = context.core.nodeID
        guard asksAgain, hasLeader(request, context, where: { $0 >= 0 && $0 != own }) else {
            return answerWhenSettled(request, context)
        }
        context.core.lane.schedule(afterMilliseconds: noticeMilliseconds) {
            answerWhenSettled(request, context)
        }
    }

    private static func answerWhenSettled(_ request: MetadataRequest, _ context: RequestContext) {
        let lost = context.core.lostBrokers
        if !lost.isEmpty, hasLeader(request, context, where: lost.contains) {
            return lost.wait { answer(request, context) }
        }
        answer(request, context)
    }

    /// Whether the response would name a leader for which the condition holds.
    private static func hasLeader(
        _ request: MetadataRequest, _ context: RequestContext, where condition: (Int32) -> Bool
    ) -> Bool {
        let topics = context.core.metadata.topics
        func applies(_ topic: TopicImage) -> Bool { topic.partitions.contains { condition($0.leader) } }
        guard let named = request.topics, context.version > 0 || !named.isEmpty else {
            return topics.all.contains(where: applies)
        }
        return named.contains { topic($0, in: topics).map(applies) ?? false }
    }

    private static func answer(_ request: MetadataRequest, _ context: RequestContext) {
        if DeletedTopicsQuestionField.isPresent(in: request.unknownTaggedFields) {
            let isAllowed = context.permission(.describe, .topic)
            let deleted = context.core.metadata.topics.deleted.filter { isAllowed($0.topic.name) }
            let count = deleted.reduce(0) { $0 + $1.topic.partitions.count }
            return respond(request, context, partitionCount: count) { describer in
                deleted.map { describer.describe($0.topic, deletedFor: $0.period) }
            }
        }
        // Before version 1 an empty list stood for all topics.
        guard let named = request.topics, context.version > 0 || !named.isEmpty else {
            return answerWithAllTopics(request, context)
        }
        let asked = withoutTwins(named)
        let topics = context.core.metadata.topics
        let names = asked.lazy.compactMap { $0.topicID == .none ? $0.name : topics[$0.topicID]?.name }
        answer(asked, request, context, context.allowed(.describe, .topic, names))
    }

    private static func answerWithAllTopics(_ request: MetadataRequest, _ context: RequestContext) {
        let (topics, isAllowed) = (context.core.metadata.topics, context.permission(.describe, .topic))
        let (broker, describer) = (context.broker, TopicDescriber(request, context))
        guard describer.isSameForAll, broker.hasBegun else {
            return respond(request, context, partitionCount: topics.partitionCount) { describer in
                topics.visibleByName.filter { isAllowed($0.name) }.map(describer.describe)
            }
        }
        let (listings, edition, version) = (
            broker.siblings.topicListings, broker.topicsEdition, context.version
        )
        let (head, isFiltered) = (beginResponse(request, context), broker.isAuthorizing)
        let kept = listings.listing(edition, version: version)
        let build: @Sendable () -> EncodedMetadataResponse = {
            let all =
                kept
                ?? listings.listing(edition, version: version) {
                    .init(topics.visibleByName.lazy.map { describer.describe($0) }, version: version)
                }
            return EncodedMetadataResponse(head, isFiltered ? all.filter(isAllowed) : all)
        }
        let work = kept == nil ? topics.partitionCount : isFiltered ? topics.count : 0
        if work <= lanePartitionLimit { return context.respond(build()) }
        context.respond(itemCount: topics.partitionCount, on: worker(context), build)
    }

    /// - Parameter allowed: the topics that the caller may describe.
    private static func answer(
        _ asked: [MetadataRequest.MetadataRequestTopic], _ request: MetadataRequest,
        _ context: RequestContext, _ allowed: AllowedNames
    ) {
        let absent = namesToCreate(asked, request, context).filter(allowed.contains)
        let mayCreate =
            absent.isEmpty || context.allowsOnCluster(.create, isNoted: false)
            ? .all : context.allowed(.create, .topic, absent)
        let missing = absent.filter(mayCreate.contains)
        let refused = absent.filter { !mayCreate.contains($0) }
        let denials = NameDictionary(
            uniqueKeysWithValues: refused.map { ($0, ErrorCode.topicAuthorizationFailed) })
        let known = context.core.metadata.topics
        let count = asked.reduce(0) { $0 + (topic($1, in: known)?.partitions.count ?? 1) }
        @Sendable func finish(_ failures: NameDictionary<ErrorCode>, pause: Int64 = 0) {
            let errors = failures.merging(denials) { first, _ in first }
            respond(request, context, partitionCount: count, pausingAtLeast: pause) { describer in
                asked.map { describer.describe($0, allowed, errors) }
            }
        }
        if missing.isEmpty { return finish([:]) }
        let command = CreateTopics(topics: missing.map { InternalTopics.new($0, context.core) })
        if context.core.quorum.isControllerElsewhere {
            return context.broker.controller.send(command, on: context.core.lane) { result in
                finish(note(result, missing, context))
            }
        }
        context.submit(command, .counted(isStrict: false, timeoutMilliseconds: nil)) { answer in
            finish(note(answer.result, missing, context), pause: answer.pauseMilliseconds)
        }
    }

    private static func topic(_ asked: MetadataRequest.MetadataRequestTopic, in topics: TopicsImage)
        -> TopicImage?
    {
        asked.topicID == .none ? asked.name.flatMap { topics[$0] } : topics[asked.topicID]
    }

    /// Logs the outcome, and returns the error codes of topics that were not created.
    private static func note(
        _ result: Result<[CreateTopics.TopicOutcome], CommandRefusal>, _ names: [String],
        _ context: RequestContext
    ) -> NameDictionary<ErrorCode> {
        var errors: NameDictionary<ErrorCode> = [:]
        func refused(_ name: String, _ refusal: CommandRefusal) {
            if refusal.code == .topicAlreadyExists { return }
            // Producers give up at once on an invalid topic.
            errors[name] = name == MetadataLog.partition.topic ? .invalidTopicException : refusal.code
            context.logRefusal("topic not created", .warn) {
                [
                    LogField("topic", name), LogField("error", refusal.code),
                    LogField("reason", refusal.message),
                ]
            }
        }
        switch result {
        case .failure(let refusal): for name in names { refused(name, refusal) }
        case .success(let outcomes):
            for outcome in outcomes {
                switch outcome.result {
                case .failure(let refusal): refused(outcome.name, refusal)
                case .success(let created):
                    context.noteChange(.create, .topic, outcome.name)
                    context.core.logger.log(
                        .info, "topic created automatically",
                        [
                            LogField("topic", outcome.name), LogField("peer", context.connection.peer),
                            LogField("partitions", created.partitionCount),
                        ])
                }
            }
        }
        return errors
    }

    /// The requested topics that do not exist and may be created automatically.
    private static func namesToCreate(
        _ asked: [MetadataRequest.MetadataRequestTopic], _ request: MetadataRequest,
        _ context: RequestContext
    ) -> [String] {
        guard context.core.configuration.createsTopics,
            request.allowAutoTopicCreation || context.version < 4
        else { return [] }
        return asked.compactMap { topic in
            guard topic.topicID == .none, let name = topic.name, LogLayout.isValidTopic(name),
                context.core.metadata.topics.id(named: name) == nil,
                !context.core.metadata.mirrors.reserves(name)
            else { return nil }
            return name
        }
    }

    /// Each topic once, as in Kafka: a request that names one a million times must not get it a million
    /// times.
    private static func withoutTwins(
        _ asked: [MetadataRequest.MetadataRequestTopic]
    ) -> [MetadataRequest.MetadataRequestTopic] {
        var names: NameSet = []
        var ids: Set<TopicID> = []
        return asked.filter { topic in
            if topic.topicID == .none, let name = topic.name { return names.insert(name).inserted }
            return ids.insert(topic.topicID).inserted
        }
    }

    /// Responses with more partitions are built on a worker. Producers ask for fewer, and should not wait
    /// behind large listings.
    private static let lanePartitionLimit = 5_000

    /// Four lanes share a worker, so that the workers grow with the cores but cannot take all of them.
    private static func worker(_ context: RequestContext) -> BlockingResource {
        .topicListings(thread: context.broker.index / 4)
    }

    /// Returns the response without its topics, and notes that the client gets the leaders.
    private static func beginResponse(_ request: MetadataRequest, _ context: RequestContext)
        -> MetadataResponse
    {
        var response = MetadataResponse(
            brokers: listedBrokers(request, context).map {
                MetadataResponse.MetadataResponseBroker(
                    nodeID: $0.id, host: $0.host, port: Int32($0.port), rack: $0.rack)
            },
            clusterID: context.core.clusterID, controllerID: controllerID(context))
        if request.includeClusterAuthorizedOperations && (8...10).contains(context.version) {
            response.clusterAuthorizedOperations = context.authorizedClusterOperations
        }
        if !context.core.peerView.isCutOff {
            (context.connection.context as? ConnectionState)?.lacksLeadersSince = nil
        }
        return response
    }

    private static func respond(
        _ request: MetadataRequest, _ context: RequestContext, partitionCount: Int,
        pausingAtLeast milliseconds: Int64 = 0,
        _ topics: @escaping @Sendable (TopicDescriber) -> [TopicDescriber.Topic]
    ) {
        var response = beginResponse(request, context)
        let describer = TopicDescriber(request, context)
        let isCutOff = context.core.peerView.isCutOff
        if partitionCount > lanePartitionLimit, !isCutOff, milliseconds == 0 {
            return context.respond(itemCount: partitionCount, on: worker(context)) { [head = response] in
                var response = head
                response.topics = topics(describer)
                return response
            }
        }
        response.topics = topics(describer)
        if isCutOff {
            let leaders = Set(response.topics.flatMap { $0.partitions.map(\.leaderID) })
            context.sendAwayIfStuck(
                withholdsLeader: leaders.contains(PartitionImage.noLeader),
                namesThisBroker: leaders.contains(context.core.nodeID))
        }
        context.respond(response, pausingAtLeast: milliseconds)
    }

    /// The broker that clients send requests for the controller to: the active controller if they can reach
    /// it, else this broker, which forwards them. A broker that stops names another.
    private static func controllerID(_ context: RequestContext) -> Int32 {
        let own = context.core.nodeID
        let isStopping = context.core.metadata.brokers[own]?.isInControlledShutdown == true
        guard let leader = context.core.quorum.leaderID, leader != own || isStopping else { return own }
        let others = context.reachableBrokers().filter { $0.id != own }
        if others.contains(where: { $0.id == leader }) { return leader }
        return isStopping ? others.first?.id ?? own : own
    }

    // MARK: Where brokers are reached

    /// librdkafka 2.10 sends at least this version of Metadata.
    private static let firstLibrdkafkaVersion: Int16 = 12

    /// The brokers in Metadata responses, see `BrokerDepartures`.
    private static func listedBrokers(_ request: MetadataRequest, _ context: RequestContext)
        -> [ReachableBroker]
    {
        let core = context.core
        let session = core.settings[BrokerSettings.sessionMilliseconds]
        let namesLeaders = request.topics?.isEmpty != true && context.version >= firstLibrdkafkaVersion
        let unlisted = (context.connection.context as? ConnectionState)?.unlistedBrokers ?? []
        return context.reachableBrokers(includesFenced: true).filter {
            guard !$0.isOutranked, !unlisted.contains($0.id), let broker = core.metadata.brokers[$0.id] else {
                return false
            }
            return core.departures.lists(
                broker, nodeID: core.nodeID, namesLeaders: namesLeaders, sessionMilliseconds: session,
                now: core.lane.now)
        }
    }

    // MARK: DescribeCluster

    /// The endpoint types of a request (KIP-919).
    private static let brokerEndpoints: Int8 = 1
    private static let controllerEndpoints: Int8 = 2

    /// Answers a DescribeCluster request with `ContactQuestionField`.
    private static func surveyContacts(_ request: DescribeClusterRequest, _ context: RequestContext) {
        // Not audited: commands ask by themselves after a failure.
        guard context.allowsOnCluster(.describe, isNoted: false) else {
            return DeniedRequest.answer(request, .describe, context)
        }
        let lane = context.core.lane
        let respond: @Sendable (NodeContact?) -> Void = { contact in
            lane.perform {
                var response = DescribeClusterResponse(clusterID: context.core.clusterID)
                if let contact {
                    response.unknownTaggedFields = [NodeContactField.make(numbers: contact.numbers)]
                }
                context.respond(response)
            }
        }
        context.broker.controller.perform { host in
            guard let host else { return respond(nil) }
            host.contactSurvey.probeAll(respond)
        }
    }

    /// Answers a DescribeCluster request with `PermissionQuestionField`. It needs no permission: the response
    /// is about the caller only, and does not depend on whether a resource exists.
    private static func describePermissions(on name: String, _ context: RequestContext) {
        let onSomeTopic = ResourceType.topic.operations.filter { context.allowsAny($0, .topic) }
        var numbers = [
            Int64(context.authorizedOperations(on: .cluster, ResourceType.clusterName)),
            Int64(AccessOperations(onSomeTopic).rawValue),
        ]
        for type in [ResourceType.topic, .group, .transactionalID] {
            numbers.append(Int64(context.authorizedOperations(on: type, name)))
        }
        var response = DescribeClusterResponse(clusterID: context.core.clusterID)
        response.unknownTaggedFields = [PermissionsField.make(numbers: numbers)]
        context.respond(response)
    }

    private static func describeCluster(_ request: DescribeClusterRequest, _ context: RequestContext) {
        let pong = PeerPing.response(to: request, context.core) {
            context.allowsOnCluster(.clusterAction, isNoted: false)
        }
        if let response = pong {
            // A pause for a quota would look like silence.
            return context.respond(response, pausing: .zero)
        }
        if let response = context.broker.hooks.history?.response(to: request, context) {
            return context.respond(response)
        }
        if ContactQuestionField.isPresent(in: request.unknownTaggedFields) {
            return surveyContacts(request, context)
        }
        if ClaimedNodeField.read(request.unknownTaggedFields) != nil {
            guard context.allowsOnCluster(.clusterAction) else {
                return DeniedRequest.answer(request, .clusterAction, context)
            }
            return context.respond(
                CopyRequests.response(to: request, from: "\(context.caller.host)", context.core))
        }
        if let name = PermissionQuestionField.text(in: request.unknownTaggedFields) {
            return describePermissions(on: name, context)
        }
        if request.endpointType == controllerEndpoints { return describeControllers(request, context) }
        guard request.endpointType == brokerEndpoints else {
            let error = ErrorCode.unsupportedEndpointType
            return context.respond(
                DescribeClusterResponse(
                    errorCode: error, errorMessage: error.message, endpointType: request.endpointType))
        }
        context.respond(
            DescribeClusterResponse(
                clusterID: context.core.clusterID, controllerID: controllerID(context),
                brokers: context.reachableBrokers(includesFenced: request.includeFencedBrokers).map {
                    DescribeClusterResponse.DescribeClusterBroker(
                        brokerID: $0.id, host: $0.host, port: Int32($0.port), rack: $0.rack,
                        isFenced: $0.isFenced)
                },
                clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
                    ? context.authorizedClusterOperations : operationsNotAsked))
    }

    /// Returns the voters of the metadata quorum. Every node answers this.
    private static func describeControllers(_ request: DescribeClusterRequest, _ context: RequestContext) {
        guard context.allowsOnCluster(.alter) else {
            let error = ErrorCode.clusterAuthorizationFailed
            return context.respond(
                DescribeClusterResponse(
                    errorCode: error, errorMessage: error.message, endpointType: request.endpointType))
        }
        let lane = context.core.lane
        context.broker.controller.perform { host in
            let quorum = host.map { QuorumView($0.controller) }
            lane.perform {
                context.respond(
                    DescribeClusterResponse(
                        endpointType: request.endpointType, clusterID: context.core.clusterID,
                        controllerID: quorum?.leaderID ?? -1,
                        brokers: (quorum?.nodes(context) ?? []).compactMap { id, listeners in
                            listeners.first.map {
                                .init(brokerID: id, host: $0.host, port: Int32($0.port))
                            }
                        },
                        clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
                            ? context.authorizedClusterOperations : operationsNotAsked))
            }
        }
    }
}
