internal import Base
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Transport

/// Turns what the lanes have found for a fetch into its response, and counts it. One for each lane.
final class FetchResponder {
    /// Memory for the next response; always empty.
    private var spare: (partitions: [FetchedPartitions.Partition], regions: [FileRegion]) = ([], [])

    /// - Parameter isCurrent: whether the session has had no later fetch than this one.
    func respond(
        with items: [FetchItem], to context: RequestContext, _ options: FetchOptions,
        _ session: FetchSession?,
        isCurrent: Bool
    ) {
        let core = context.core
        let isFollower = options.replica != nil
        if isFollower {
            countThrottled(items, core)
        } else if context.broker.quotas.isActive {
            let pause = context.broker.quotas.pause(
                context.caller, fetchedByteCount: items.reduce(0) { $0 + $1.answer.byteCount },
                now: core.lane.now)
            if pause.milliseconds > 0 {
                return respondWithNothing(to: context, options, session, pausing: pause)
            }
        }
        if options.consumer != nil { watchRedirects(items, context) }
        // Taken out, because a response may cause further ones.
        var response = FetchedPartitions(sessionID: session?.id ?? 0)
        swap(&response.partitions, &spare.partitions)
        var regions = exchange(&spare.regions, with: [])
        var hints = LeaderHints(context, since: 16)
        for item in items {
            if options.isRemembered { appendIdle(before: item, to: &response, session, options) }
            let error = item.answer.error
            if error != .none { noteError(of: item, context, isFollower: isFollower) }
            context.span?.noteTopic(item.topicPartition.topic)
            if item.sessionPart?.recordIfChanged(item) == false && options.isIncremental { continue }
            var told = item.told
            // Clients of these versions do not know the error, and would not retry.
            if error == .kafkaStorageError, context.version <= 5 { told.errorCode = .notLeaderOrFollower }
            if let slice = item.slice {
                told.token = regions.count
                told.byteCount = slice.byteCount
                count(slice, of: item, core.metrics, options, context.clientNumber)
                regions.append(FileRegion(slice.file, position: slice.position, byteCount: slice.byteCount))
            }
            if error != .none, let leader = hints.leader(of: item.topicPartition, after: error) {
                told.currentLeader = .init(leaderID: leader.leader, leaderEpoch: leader.leaderEpoch)
            }
            response.partitions.append(told)
        }
        if options.isRemembered { appendIdle(before: nil, to: &response, session, options) }
        session?.lastUsed = core.lane.now
        if isCurrent { session?.noteResponse(items) }
        response.nodeEndpoints = hints.endpoints.map {
            .init(nodeID: $0.id, host: $0.host, port: Int32($0.port), rack: $0.rack)
        }
        context.respond(response, regions: regions)
        response.partitions.clearForReuse()
        regions.clearForReuse()
        spare = (response.partitions, regions)
    }

    @inline(never)
    private func appendIdle(
        before item: FetchItem?, to response: inout FetchedPartitions, _ session: FetchSession?,
        _ options: FetchOptions
    ) {
        session?.remembered?.appendIdle(
            before: item, to: &response, wantsAborted: options.wantsAborted)
    }

    /// The client is over its quota: it gets no records, and asks for them again when its pause is over. A
    /// session that has just begun ends, as the client has not heard of it; an older one stays as it was.
    private func respondWithNothing(
        to context: RequestContext, _ options: FetchOptions, _ session: FetchSession?,
        pausing pause: QuotaPause
    ) {
        if let session, !options.isIncremental {
            context.broker.service(FetchService.self).sessions.remove(session.id)
        }
        let id = options.isIncremental ? session?.id ?? 0 : 0
        context.respond(FetchResponse(sessionID: id), pausing: pause)
    }

    /// Notes the lowest of the redirected partitions: clients change their order with each request.
    private func watchRedirects(_ items: [FetchItem], _ context: RequestContext) {
        let redirected = items.lazy.filter { $0.answer.preferredReplica != nil }
        func place(_ item: FetchItem) -> (Int32, String) {
            (item.topicPartition.partition, item.topicPartition.topic)
        }
        guard let item = redirected.min(by: { place($0) < place($1) }),
            let state = context.connection.context as? ConnectionState
        else { return }
        state.redirects.note(item.topicPartition, at: item.asked.fetchOffset, now: context.core.lane.now)
    }

    /// Counts records on their way out.
    private func count(
        _ slice: LogSlice, of item: FetchItem, _ metrics: LaneMetrics, _ options: FetchOptions,
        _ client: ClientNumber
    ) {
        if options.replica != nil { return metrics.noteReplicated(sentByteCount: slice.byteCount) }
        metrics.clients.noteFetched(byteCount: slice.byteCount, of: item.topicPartition.topic, client)
        let first = max(item.asked.fetchOffset, slice.firstOffset)
        metrics.noteFetch(
            topic: item.answer.topicNumber, recordCount: Int(slice.nextOffset - first),
            byteCount: slice.byteCount, to: options.rack)
    }

    /// Counts what a follower gets of throttled partitions, also those that are in sync.
    private func countThrottled(_ items: [FetchItem], _ core: LaneCore) {
        let byteCount = items.reduce(0) { $0 + ($1.answer.isThrottled ? $1.answer.byteCount : 0) }
        if byteCount > 0 { core.replicas.throttles.leader.record(byteCount, now: core.monotonicTime) }
    }

    private func noteError(of item: FetchItem, _ context: RequestContext, isFollower: Bool) {
        let (partition, error) = (item.topicPartition, item.answer.error)
        context.countErrors([error])
        context.span?.noteErrors([error])
        if context.isLeaderProbe(error) { return }
        context.logRefusal(
            "fetch refused", ErrorMapping.fetchLogLevel(error, isFollower: isFollower),
            [
                LogField(
                    "partition",
                    partition.topic.isEmpty ? "\(item.topicID)-\(partition.partition)" : "\(partition)"),
                LogField("error", error), LogField("reason", item.reason ?? error.message),
            ])
    }
}
