internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat
internal import Replication
internal import Security
internal import SystemIO
internal import Transport

/// A produce request. It is split by the lanes that own its partitions, and answered when all of them have
/// finished. Runs on the connection's lane. The object is reused for later requests, see `RequestMemory`.
final class ProduceOperation: TimerHandler, @unchecked Sendable {
    // @unchecked: only the connection's lane changes it. Other lanes read the context, which stays the same
    // until all of them have finished.

    /// The values of one request. `start` replaces them together, so none is left from the previous request.
    private struct Produce {
        var options = ProduceOptions()
        var batches = ProduceLaneBatches()
        var pendingBatchCount = 0
        /// Whether the lanes that have finished have appended all their parts.
        var isAcknowledged = true
        var waits = ProduceWaits()
        var timer: TimerID?
        var isAnswered = false
    }

    /// The first version whose response can name a new leader.
    static let hintVersion: Int16 = 10
    /// `acks=1` waits for followers during a handover. Kafka ignores its time-out, so clients may send 0.
    private static let leastLeaderTimeoutMilliseconds: Int64 = 30_000
    /// The approximate size of the object without its lists.
    private static let memoryByteCount = 200

    private let broker: BrokerLane
    private let service: ProduceService
    private let metrics: LaneMetrics
    /// The handler decodes into this before `start`, which overwrites all of it and reuses its lists.
    var request = FlatProduceRequest()
    /// Nil between requests. Not part of `produce`, because other lanes read it while this one changes that.
    private var current: RequestContext?
    private var produce = Produce()

    init(_ broker: BrokerLane) {
        self.broker = broker
        service = broker.service(ProduceService.self)
        metrics = broker.core.metrics
    }

    var context: RequestContext {
        guard let current else { invariantFailed("a produce operation is used between two requests") }
        return current
    }

    /// Counts the decoded request for its client, whatever becomes of it.
    @inline(never)
    func countRequest(_ frame: RawSpan, _ client: ClientNumber) {
        metrics.clients.noteProduced(&request, frame, client)
    }

    /// - Parameter frame: holds the record batches, which are passed on without a copy.
    func start(_ context: RequestContext, _ frame: BufferSlice, acks: RequiredAcks) {
        current = context
        produce = Produce(
            options: ProduceOptions(
                acks: acks, version: context.version, timeoutMilliseconds: Int64(request.timeoutMilliseconds),
                transactionalID: request.transactionalID ?? "",
                isBulk: context.byteCount >= BulkProducer.bulkByteCount
                    && (acks != .all || Self.hasRoomInWindow(context.connection)),
                rack: context.callerRack().number, connectionNumber: context.connection.number))
        if service.relayed.isActive {
            service.relayed.noteRequest(
                context, partCount: request.batches.count,
                records: slice(request.batches.first?.records, of: frame))
        }
        split(frame, context)
        if produce.pendingBatchCount == 0 { return answer() }
        // The batch of this lane can finish inside `start`, and so answer the request during the loop.
        for batch in produce.batches where !batch.start() { finish(batch) }
        if !produce.isAnswered && acks != .none {
            let (lane, asked) = (broker.core.lane, produce.options.timeoutMilliseconds)
            let patience = acks == .all ? asked : max(asked, Self.leastLeaderTimeoutMilliseconds)
            produce.timer = lane.schedule(at: lane.moment(afterMilliseconds: patience), self)
        }
    }

    private static func hasRoomInWindow(_ connection: Connection) -> Bool {
        let state = connection.context as? ConnectionState
        return state?.producer.hasRoom(inFlight: connection.requestsInFlight) ?? false
    }

    /// Gives each record batch to the `ProduceLaneBatch` of its partition's lane.
    private func split(_ frame: BufferSlice, _ context: RequestContext) {
        let isByID = produce.options.version >= RequestedTopic.firstVersionWithID
        for topic in request.topics {
            var refusal = Self.refusal(of: topic.name, isByID: isByID)
            if broker.isAuthorizing, !isByID || !topic.name.isEmpty,
                !context.allows(.write, .topic, topic.name)
            {
                refusal = ProduceAnswer(.topicAuthorizationFailed)
            }
            let (id, isKnown) = (topic.topicID, !topic.name.isEmpty)
            let isScreened = isByID && (!isKnown || !service.refusedByID.isEmpty)
            for number in topic.partitions {
                let asked = request.batches[number]
                let partition = TopicPartition(topic: topic.name, partition: asked.partition)
                let batch = laneBatch(of: partition)
                batch.add(number, partition, id, slice(asked.records, of: frame))
                if let refusal { batch.refuseLast(refusal) }
                if isScreened, followsUnknownID(batch.lastSequences, id, asked.partition, isKnown: isKnown) {
                    batch.refuseLast(ProduceAnswer(.unknownTopicID))
                }
            }
        }
    }

    /// Whether the producer's previous batch was refused for an unknown topic ID, see `RefusedBatches`. That
    /// one has not reached the partition's lane, so the connection's lane remembers it.
    @inline(never)
    private func followsUnknownID(_ batch: BatchSequences?, _ id: TopicID, _ index: Int32, isKnown: Bool)
        -> Bool
    {
        guard let batch else { return false }
        let refused = service.refusedByID
        let place = TopicPartition(topic: "\(id)", partition: index)
        let follows = refused.takeError(before: batch, of: place) != nil
        if follows || !isKnown {
            refused.note(batch, of: place, .unknownTopicID)
        } else {
            refused.forget(batch, of: place)
        }
        return follows
    }

    /// The error for a topic that clients cannot write to; nil for all others.
    private static func refusal(of name: String, isByID: Bool) -> ProduceAnswer? {
        if name.isEmpty { return ProduceAnswer(isByID ? .unknownTopicID : .invalidTopicException) }
        guard InternalTopics.contains(name) else { return nil }
        return ProduceAnswer(.invalidTopicException, "the topic is written by the broker only")
    }

    private func laneBatch(of partition: TopicPartition) -> ProduceLaneBatch {
        let lane = broker.placement.lane(of: partition)
        for batch in produce.batches where batch.owner.index == lane { return batch }
        let batch =
            service.batches[lane].popLast()
            ?? ProduceLaneBatch(home: broker, owner: broker.siblings.all[lane])
        batch.begin(self, produce.options)
        produce.batches.add(batch)
        produce.pendingBatchCount += 1
        return batch
    }

    private func slice(_ range: Range<Int>?, of frame: BufferSlice) -> BufferSlice? {
        guard let range else { return nil }
        let start = frame.range.lowerBound + range.lowerBound
        return BufferSlice(frame.buffer, start..<(start + range.count))
    }

    // MARK: Answers of the lanes

    /// A lane has an answer for each of its parts, or has stopped.
    func finish(_ batch: ProduceLaneBatch) {
        if produce.isAnswered { return }
        batch.link.isFinished = true
        if !batch.isAcknowledged { produce.isAcknowledged = false }
        produce.waits.add(batch)
        if batch.isRelayed, let time = batch.storeTime {
            service.relayed.noteResponse(context, storeTime: time)
        }
        produce.pendingBatchCount -= 1
        if produce.pendingBatchCount == 0 { answer() }
    }

    /// The time-out has ended. Unacknowledged parts get REQUEST_TIMED_OUT, but their records stay in the log.
    func timerFired(_ tag: UInt64) {
        produce.timer = nil
        if produce.isAnswered { return }
        for batch in produce.batches where !batch.link.isFinished { batch.abandon() }
        answer()
    }

    private func answer() {
        if produce.isAnswered { return }
        produce.isAnswered = true
        let context = context
        if let timer = produce.timer.take() { broker.core.lane.cancel(timer) }
        let hasTimedOut = produce.pendingBatchCount > 0
        if hasTimedOut || !produce.isAcknowledged {
            answerEach(context)
        } else if produce.options.acks == .none {
            context.completeWithoutResponse()
        } else {
            acknowledge(context)
        }
        metrics.noteProduced(arrival: context.arrival)
        if produce.options.acks != .none && !hasTimedOut {
            produce.waits.note(in: metrics, arrival: context.arrival)
        }
        retire(context)
    }

    /// Returns all objects to the lane's memory, except after a time-out: other lanes may still use them.
    private func retire(_ context: RequestContext) {
        let used = exchange(&produce.batches, with: ProduceLaneBatches())
        if produce.pendingBatchCount > 0 { return }
        for batch in used { batch.retire() }
        current = nil
        context.retire()
        let listByteCount = request.topics.reservedByteCount + request.batches.reservedByteCount
        service.operations.keep(self, byteCount: Self.memoryByteCount + listByteCount)
    }

    /// All batches were appended where the client sent them.
    private func acknowledge(_ context: RequestContext) {
        // Taken out, because a response may cause further ones.
        var appends = exchange(&broker.encoder.appends, with: [])
        for number in request.batches.indices {
            let answer = answer(of: number)
            appends.append(
                ProduceAcknowledgement.Append(
                    partition: request.batches[number].partition, baseOffset: answer.baseOffset,
                    logAppendTime: answer.logAppendTime, logStartOffset: answer.logStartOffset))
        }
        context.respond(ProduceAcknowledgement(request.topics, appends))
        appends.clearForReuse()
        broker.encoder.appends = appends
    }

    /// Some batches have failed, or were forwarded.
    private func answerEach(_ context: RequestContext) {
        var firstFailure: (name: String, answer: ProduceAnswer)?
        var hints = LeaderHints(context, since: Self.hintVersion)
        let responses = request.topics.map { topic in
            ProduceResponse.TopicProduceResponse(
                name: topic.name, topicID: topic.topicID,
                partitionResponses: topic.partitions.map { number in
                    let index = request.batches[number].partition
                    let answer = self.answer(of: number)
                    if answer.error != .none && firstFailure == nil {
                        firstFailure = (Self.name(of: topic, index), answer)
                    }
                    let partition = TopicPartition(topic: topic.name, partition: index)
                    // The leader is named unless the client knows it.
                    let leader =
                        answer.isForwarded
                        ? hints.leader(of: partition) : hints.leader(of: partition, after: answer.error)
                    var response = answer.response(partition: index, leader: leader)
                    if answer.isBeforeAppend,
                        context.connection.isWithinProcess || context.caller.nodeID != nil
                    {
                        response.unknownTaggedFields = [NotAppendedField.make()]
                    }
                    return response
                })
        }
        if let firstFailure { log(firstFailure.name, firstFailure.answer) }
        if produce.options.acks == .none {
            // Only closing can report an error: the client refreshes its metadata when it reconnects.
            if firstFailure != nil {
                context.countErrors(responses.flatMap(\.partitionResponses).map(\.errorCode))
                context.connection.close(because: "a produce request without answer failed")
            }
            return context.completeWithoutResponse()
        }
        context.respond(
            ProduceResponse(
                responses: responses,
                nodeEndpoints: hints.endpoints.map {
                    .init(nodeID: $0.id, host: $0.host, port: Int32($0.port), rack: $0.rack)
                }))
    }

    /// The answer for a part. Must be called with rising numbers.
    private func answer(of number: Int) -> ProduceAnswer {
        for batch in produce.batches where batch.link.isFinished {
            if let answer = batch.takeAnswer(of: number) { return answer }
        }
        return ProduceAnswer(.requestTimedOut)
    }

    private func log(_ name: String, _ answer: ProduceAnswer) {
        if context.isLeaderProbe(answer.error) { return }
        // Another broker that forwards records may know of an election first, and tries again.
        let isEarly = answer.error == .notLeaderOrFollower && context.caller.nodeID != nil
        context.logRefusal(
            "append refused", ErrorMapping.isBrokersFault(answer.error) ? .error : isEarly ? .debug : .info,
            [
                LogField("partition", name), LogField("error", answer.error),
                LogField("reason", answer.message ?? answer.error.message),
            ])
    }

    private static func name(of topic: RequestedTopic, _ partition: Int32) -> String {
        "\(topic.name.isEmpty ? "\(topic.topicID)" : topic.name)-\(partition)"
    }
}

/// The lane batches of one request as a linked list, which needs no allocation.
private struct ProduceLaneBatches: Sequence, IteratorProtocol {
    private var first: ProduceLaneBatch?

    mutating func add(_ batch: ProduceLaneBatch) {
        batch.link.next = first
        first = batch
    }

    mutating func next() -> ProduceLaneBatch? {
        defer { first = first?.link.next }
        return first
    }
}

/// How long a produce request has waited for the log of this broker, and then for followers.
private struct ProduceWaits {
    private var appendTime: UInt64 = 0
    private var storeTime: UInt64?

    mutating func add(_ finished: ProduceLaneBatch) {
        appendTime = max(appendTime, finished.appendTime)
        if let time = finished.storeTime { storeTime = max(storeTime ?? 0, time) }
    }

    /// Records the waits. Called after the response.
    func note(in metrics: LaneMetrics, arrival: UInt64) {
        metrics.noteWait(.disk, from: max(arrival, appendTime), to: storeTime ?? metrics.lastEnd)
        if let storeTime { metrics.noteWait(.replication, from: storeTime, to: metrics.lastEnd) }
    }
}
