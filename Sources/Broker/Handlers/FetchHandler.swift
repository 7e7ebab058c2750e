internal import Base
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Security

/// Fetch: records out of partitions.
enum FetchHandler {
    static let served = [
        ServedAPI(4...18, .topic(.read).or(.cluster(.clusterAction)), .duringStart) {
            (request: FetchRequest, context) in handle(request, context)
        }
    ]

    /// A session begins, or ends.
    private static let initialEpoch: Int32 = 0
    private static let finalEpoch: Int32 = -1
    private static let readCommitted: Int8 = 1

    private static func handle(_ request: FetchRequest, _ context: RequestContext) {
        if QuorumMemberHandlers.isOfMetadata(request) {
            guard context.allowsOnCluster(.clusterAction) else {
                return context.respond(FetchResponse(errorCode: .clusterAuthorizationFailed))
            }
            return QuorumMemberHandlers.answer(.fetch(request), context)
        }
        guard context.broker.hasBegun else {
            return context.connection.close(because: "the node is starting")
        }
        guard let (session, parts) = open(request, context) else { return }
        var limit = min(max(Int(request.maxBytes), 0), context.core.configuration.fetchByteCount)
        let replica = replica(request, context)
        let quotas = context.broker.quotas
        if quotas.isActive, replica == nil,
            let allowed = quotas.fetchAllowance(context.caller, now: context.core.lane.now)
        {
            limit = min(limit, allowed)
        }
        let terms = FetchTerms(
            replica: replica, consumer: replica == nil ? place(request, context) : nil,
            isolation: replica != nil
                ? .logEnd : request.isolationLevel == readCommitted ? .lastStableOffset : .highWatermark,
            minimumByteCount: min(Int(request.minBytes), limit), maximumByteCount: limit)
        if let replica, request.sessionEpoch == finalEpoch, parts.contains(where: { $0.byteLimit > 0 }) {
            context.broker.endIdleFetches(of: replica.nodeID)
        }
        let allowed =
            context.broker.isAuthorizing ? readable(parts, isFollower: replica != nil, context) : .all
        let operation = FetchOperation(
            context, session, terms, waitMilliseconds: Int64(request.maxWaitMilliseconds),
            items: parts.map {
                if $0.topic.isEmpty { return FetchItem($0, refusal: .unknownTopicID) }
                return FetchItem($0, refusal: allowed.contains($0.topic) ? .none : .topicAuthorizationFailed)
            })
        operation.start()
    }

    /// Followers read all topics, or none.
    private static func readable(
        _ parts: [FetchPart], isFollower: Bool, _ context: RequestContext
    ) -> AllowedNames {
        if isFollower { return context.allowsOnCluster(.clusterAction) ? .all : .some([]) }
        return context.allowed(.read, .topic, parts.lazy.map(\.topic).filter { !$0.isEmpty })
    }

    /// The follower that fetches; nil for a consumer.
    private static func replica(_ request: FetchRequest, _ context: RequestContext) -> FetchingReplica? {
        let state = request.replicaState
        let nodeID = context.version >= 15 ? state.replicaID : request.replicaID
        if nodeID < 0 { return nil }
        return FetchingReplica(
            nodeID: nodeID, brokerEpoch: state.replicaEpoch,
            requestNumber: FetchNumberField.read(request.unknownTaggedFields))
    }

    /// Where a consumer is that may read from followers; nil for clients from before that (KIP-392).
    private static func place(_ request: FetchRequest, _ context: RequestContext) -> ConsumerPlace? {
        guard context.version >= 11 else { return nil }
        let isChosen = context.core.configuration.replicaSelector == .rackAware && !request.rackID.isEmpty
        return ConsumerPlace(rack: isChosen ? request.rackID : nil, listener: context.listener)
    }

    /// Finds out what is to be fetched. Answers an error of the session itself.
    private static func open(
        _ request: FetchRequest, _ context: RequestContext
    ) -> (FetchSessionContext, [FetchPart])? {
        let broker = context.broker
        let sessions = broker.fetchSessions
        guard context.version >= 7, request.sessionEpoch != finalEpoch else {
            if request.sessionID != 0 { sessions.remove(request.sessionID) }
            return (.none, asked(request, context))
        }
        let usesTopicIDs = context.version >= 13
        if request.sessionEpoch == initialEpoch {
            if request.sessionID != 0 { sessions.remove(request.sessionID) }
            let parts = asked(request, context)
            if parts.isEmpty { return (.none, []) }
            let session = sessions.make(
                partCount: parts.count, usesTopicIDs: usesTopicIDs,
                isPrivileged: replica(request, context) != nil,
                now: broker.core.lane.now)
            for part in parts { session?.set(part) }
            return (FetchSessionContext(session, isIncremental: false), parts)
        }
        guard let session = sessions[request.sessionID] else {
            refuse(context, .fetchSessionIDNotFound)
            return nil
        }
        guard session.epoch == request.sessionEpoch else {
            refuse(context, .invalidFetchSessionEpoch)
            return nil
        }
        guard session.usesTopicIDs == usesTopicIDs else {
            refuse(context, .fetchSessionTopicIDError)
            return nil
        }
        return (FetchSessionContext(session, isIncremental: true), update(session, request, context))
    }

    /// Takes over what changed, and gives all that the session wants.
    private static func update(
        _ session: FetchSession, _ request: FetchRequest, _ context: RequestContext
    ) -> [FetchPart] {
        session.epoch = FetchSession.next(session.epoch)
        session.lastUsed = context.core.lane.now
        for part in asked(request, context) { session.set(part) }
        if !request.forgottenTopicsData.isEmpty {
            session.remove(
                request.forgottenTopicsData.flatMap { topic in
                    topic.partitions.map {
                        FetchSessionKey(topic: topic.topic, topicID: topic.topicID, partition: $0)
                    }
                })
        }
        let topics = context.core.metadata.topics
        return session.parts.map { known in
            // A topic that nobody knew by its ID may have come about since.
            guard known.part.topic.isEmpty, let topic = topics[known.part.topicID] else { return known.part }
            return known.part.named(topic.name)
        }
    }

    /// The partitions in the request. One whose topic ID is not known has no name.
    private static func asked(_ request: FetchRequest, _ context: RequestContext) -> [FetchPart] {
        var parts: [FetchPart] = []
        parts.reserveCapacity(request.topics.reduce(0) { $0 + $1.partitions.count })
        for topic in request.topics {
            let name =
                context.version >= 13 ? context.core.metadata.topics[topic.topicID]?.name ?? "" : topic.topic
            for asked in topic.partitions {
                parts.append(FetchPart(asked, topic: name, topicID: topic.topicID))
            }
        }
        return mayHaveTwins(parts) ? withoutTwins(parts) : parts
    }

    /// False if the numbers of the partitions show, without hashing, that none is named twice.
    private static func mayHaveTwins(_ parts: [FetchPart]) -> Bool {
        var seen: UInt64 = 0
        for index in parts.indices {
            let bit = UInt64(1) &<< parts[index].partition
            if seen & bit != 0 { return true }
            seen |= bit
        }
        return false
    }

    /// Each partition once: naming one a million times must not have it read, and waited for, a million
    /// times.
    private static func withoutTwins(_ parts: [FetchPart]) -> [FetchPart] {
        var known: Set<FetchSessionKey> = []
        known.reserveCapacity(parts.count)
        return parts.filter { known.insert(FetchSession.key($0, usesTopicIDs: $0.topic.isEmpty)).inserted }
    }

    private static func refuse(_ context: RequestContext, _ error: ErrorCode) {
        context.logRefusal("fetch session refused") { [LogField("error", error)] }
        context.respond(FetchResponse(errorCode: error))
    }
}
