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
        let replica = replica(request, context)
        let parts = asked(request, context)
        let session: FetchSession?
        do throws(SessionRefusal) {
            session = try self.session(request, parts, replica, context)
        } catch {
            context.logRefusal("fetch session refused") { [LogField("error", error.code)] }
            return context.respond(FetchResponse(errorCode: error.code))
        }
        var limit = min(max(Int(request.maxBytes), 0), context.core.configuration.fetchByteCount)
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
        let operation = FetchOperation(
            context, terms, waitMilliseconds: Int64(request.maxWaitMilliseconds), session: session,
            isIncremental: session != nil && request.sessionEpoch != initialEpoch)
        operation.start(parts)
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

    private struct SessionRefusal: Error { let code: ErrorCode }

    /// The session of the request, with its changes; nil if it wants none, or there is no room for one.
    private static func session(
        _ request: FetchRequest, _ parts: [FetchPart], _ replica: FetchingReplica?, _ context: RequestContext
    ) throws(SessionRefusal) -> FetchSession? {
        let sessions = context.broker.fetchSessions
        let usesTopicIDs = context.version >= 13
        let epoch = context.version >= 7 ? request.sessionEpoch : finalEpoch
        let now = context.core.lane.now
        let session: FetchSession
        if epoch == finalEpoch || epoch == initialEpoch {
            if request.sessionID != 0 { sessions.remove(request.sessionID) }
            guard epoch == initialEpoch, !parts.isEmpty,
                let made = sessions.make(
                    partCount: parts.count, usesTopicIDs: usesTopicIDs, isPrivileged: replica != nil, now: now
                )
            else { return nil }
            session = made
        } else {
            guard let known = sessions[request.sessionID] else { throw .init(code: .fetchSessionIDNotFound) }
            guard known.epoch == epoch else { throw .init(code: .invalidFetchSessionEpoch) }
            guard known.usesTopicIDs == usesTopicIDs else { throw .init(code: .fetchSessionTopicIDError) }
            known.epoch = FetchSession.next(epoch)
            known.lastUsed = now
            session = known
        }
        session.takeRequest(
            of: FetchSession.Reader(
                nodeID: replica?.nodeID, brokerEpoch: replica?.brokerEpoch,
                isolationLevel: request.isolationLevel))
        for part in parts { session.set(part) }
        if epoch != initialEpoch { update(session, request, context) }
        return session
    }

    /// Takes out the partitions that the client has forgotten, and finds the names of topics.
    private static func update(_ session: FetchSession, _ request: FetchRequest, _ context: RequestContext) {
        if !request.forgottenTopicsData.isEmpty {
            session.remove(
                request.forgottenTopicsData.flatMap { topic in
                    topic.partitions.map {
                        FetchSessionKey(topic: topic.topic, topicID: topic.topicID, partition: $0)
                    }
                })
        }
        // A topic that nobody knew by its ID may have come about since.
        for known in session.active where known.part.topic.isEmpty {
            guard let topic = context.core.metadata.topics[known.part.topicID] else { continue }
            known.part = known.part.named(topic.name)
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
}
