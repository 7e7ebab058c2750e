internal import Base
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Security
internal import SystemIO
internal import Transport

/// Fetch: records out of partitions.
enum FetchHandler {
    static let served = [
        ServedAPI(.fetch, 4...18, .topic(.read).or(.cluster(.clusterAction)), .duringStart) {
            (context, frame, parsed) throws(ProtocolError) in
            let service = context.broker.service(FetchService.self)
            try handle(&service.request, service, context, frame, parsed)
        }
    ]

    /// A session begins, or ends.
    private static let initialEpoch: Int32 = 0
    private static let finalEpoch: Int32 = -1
    private static let consumerID: Int32 = -1
    private static let readCommitted: Int8 = 1

    /// - Parameter request: the lane's memory to decode into. Exclusive access to it spares each use a copy,
    ///   and is safe because the next request cannot begin before this function returns.
    private static func handle(
        _ request: inout FlatFetchRequest, _ service: FetchService, _ context: RequestContext,
        _ frame: BufferSlice,
        _ parsed: RequestFrame
    ) throws(ProtocolError) {
        let limit = context.core.configuration.requestElementCount
        try parsed.decode(
            into: &request, from: frame.bytes, maximumElementCount: limit, names: context.broker.memory.names)
        guard QuorumMemberHandlers.isOfMetadata(request) else {
            context.core.name(&request.topics, version: context.version)
            if movesConnection(request, frame, context) { return }
            return handle(request, service, context)
        }
        guard context.allowsOnCluster(.clusterAction) else {
            return context.respond(FetchResponse(errorCode: .clusterAuthorizationFailed))
        }
        // The quorum needs fields that the flat request leaves out.
        let whole = try parsed.decode(FetchRequest.self, from: frame.bytes, maximumElementCount: limit)
        QuorumMemberHandlers.answer(.fetch(whole), context)
    }

    /// Each lane of a follower has a connection of its own, and with as many lanes on both brokers its
    /// partitions are often on one lane here. The connection then moves there before its session begins.
    /// Otherwise each fetch would pass between the two lanes up to five times.
    /// - Returns: whether the other lane handles the request.
    private static func movesConnection(
        _ request: FlatFetchRequest, _ frame: BufferSlice, _ context: RequestContext
    ) -> Bool {
        guard request.sessionEpoch == initialEpoch, request.sessionID == 0, request.replicaID >= 0,
            context.broker.hasBegun, isFromBroker(context),
            // Replication streams on the connection would stay behind on this lane.
            (context.connection.context as? ConnectionState)?.replicaFeed == nil,
            let lane = onlyLane(of: request, context.broker.placement)
        else { return false }
        return context.moveConnection(
            to: context.broker.siblings.all[lane].core.lane, redelivering: frame)
    }

    /// The lane that owns all partitions of the request; nil if there are several, or a topic is unknown.
    private static func onlyLane(of request: FlatFetchRequest, _ placement: PartitionPlacement) -> Int? {
        var only: Int?
        for topic in request.topics {
            if topic.name.isEmpty { return nil }
            for asked in request.partitions[topic.partitions] {
                let lane = placement.lane(of: TopicPartition(topic: topic.name, partition: asked.index))
                if lane != only ?? lane { return nil }
                only = lane
            }
        }
        return only
    }

    private static func handle(
        _ request: FlatFetchRequest, _ service: FetchService, _ context: RequestContext
    ) {
        guard context.broker.hasBegun else {
            return context.connection.close(because: "the node is starting")
        }
        let replica = replica(request)
        var session: FetchSession?
        do throws(SessionRefusal) {
            session = try self.session(request, replica, service, context)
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
        var options = FetchOptions(
            replica: replica, mayReadFollowers: replica == nil && context.version >= 11,
            isolation: replica != nil
                ? .logEnd : request.isolationLevel == readCommitted ? .lastStableOffset : .highWatermark,
            minimumByteCount: min(Int(request.minBytes), limit), maximumByteCount: limit,
            waitMilliseconds: Int64(request.maxWaitMilliseconds),
            isIncremental: session != nil && request.sessionEpoch != initialEpoch)
        if replica == nil {
            let rack = context.callerRack(named: request.rackID)
            options.rack = rack.number
            options.connectionNumber = context.connection.number
            // Older versions have no preferred replica, and tools that compare replicas ask each of them.
            if options.mayReadFollowers, request.replicaID == consumerID {
                options.consumer = rack.readRack.map { ConsumerPlace(rack: $0, listener: context.listener) }
                options.mayReturnToLeader = rack.number == .own && context.caller.nodeID == nil
            }
        }
        if let replica, request.sessionEpoch == finalEpoch,
            request.partitions.contains(where: { $0.maxBytes > 0 }), isFromBroker(context)
        {
            FetchService.endIdleFetches(of: replica.nodeID, from: context.broker)
        }
        var readable = AllowedNames.all
        if session == nil {
            readable = options.readable(request.topics.map(\.name), context)
            if replica == nil, request.partitions.count >= RememberedFetches.smallestPartitionCount {
                session = service.remembered.session(for: request, readable: readable, context)
                options.isRemembered = session != nil
            }
        }
        let operation = service.operations.popLast() ?? FetchOperation(context.broker)
        operation.begin(context, options, session: session)
        if session == nil { forEachPart(of: request, service) { operation.add($0, readable: readable) } }
        operation.start()
    }

    /// The follower that fetches; nil for a consumer.
    private static func replica(_ request: FlatFetchRequest) -> FetchingReplica? {
        if request.replicaID < 0 { return nil }
        return FetchingReplica(
            nodeID: request.replicaID, brokerEpoch: request.replicaEpoch, requestNumber: request.requestNumber
        )
    }

    /// Any client can name a replica ID. The denial is logged where the partitions are refused.
    private static func isFromBroker(_ context: RequestContext) -> Bool {
        context.allowsOnCluster(.clusterAction, isNoted: false)
    }

    private struct SessionRefusal: Error { let code: ErrorCode }

    /// The session of the request, with its changes; nil if it wants none, or there is no room for one.
    private static func session(
        _ request: FlatFetchRequest, _ replica: FetchingReplica?, _ service: FetchService,
        _ context: RequestContext
    ) throws(SessionRefusal) -> FetchSession? {
        let sessions = service.sessions
        let usesTopicIDs = context.version >= RequestedTopic.firstVersionWithID
        let epoch = request.sessionEpoch
        let now = context.core.lane.now
        let session: FetchSession
        if epoch == finalEpoch || epoch == initialEpoch {
            if request.sessionID != 0 { sessions.remove(request.sessionID) }
            guard epoch == initialEpoch, !request.partitions.isEmpty,
                let made = sessions.make(
                    partCount: request.partitions.count, usesTopicIDs: usesTopicIDs,
                    isPrivileged: replica != nil && isFromBroker(context), on: context.connection, now: now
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
        forEachPart(of: request, service) { session.set($0) }
        if epoch != initialEpoch { update(session, request, context) }
        return session
    }

    /// Takes out the partitions that the client has forgotten, and finds the names of topics.
    private static func update(
        _ session: FetchSession, _ request: FlatFetchRequest, _ context: RequestContext
    ) {
        if !request.forgottenTopics.isEmpty {
            session.remove(
                request.forgottenTopics.flatMap { topic in
                    topic.partitions.map {
                        FetchSessionKey(topic: topic.topic, topicID: topic.topicID, partition: $0)
                    }
                })
        }
        // A topic ID that was unknown at an earlier fetch may be in the metadata by now.
        for known in session.active where known.part.topic.isEmpty {
            guard let topic = context.core.metadata.topics[known.part.topicID] else { continue }
            known.part.topic = topic.name
        }
    }

    /// Calls `body` for each partition in the request, once: naming one a million times must not have it
    /// read, and waited for, a million times.
    @inline(__always)
    private static func forEachPart(
        of request: FlatFetchRequest, _ service: FetchService, _ body: (FetchPart) -> Void
    ) {
        let mayHaveTwins = mayHaveTwins(request.partitions)
        for topic in request.topics {
            for number in topic.partitions {
                let part = FetchPart(
                    topic: topic.name, topicID: topic.topicID, asked: request.partitions[number])
                if mayHaveTwins {
                    let key = FetchSession.key(part, usesTopicIDs: topic.topicID != .none)
                    if !service.fetchedKeys.insert(key).inserted { continue }
                }
                body(part)
            }
        }
        if mayHaveTwins { service.forgetFetchedKeys() }
    }

    /// False if the numbers of the partitions show, without hashing, that none is named twice.
    private static func mayHaveTwins(_ partitions: [FlatFetchRequest.Partition]) -> Bool {
        var seen: UInt64 = 0
        for partition in partitions {
            let bit = UInt64(1) &<< partition.index
            if seen & bit != 0 { return true }
            seen |= bit
        }
        return false
    }
}
