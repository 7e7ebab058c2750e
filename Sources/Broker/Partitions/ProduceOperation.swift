internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat
internal import Replication
internal import Security
internal import SystemIO
internal import Transport

/// A produce request: split by the lanes that own its partitions, and answered when all of them have. On the
/// connection's lane.
///
/// Serves one request after the other, see `RequestMemory`.
final class ProduceOperation: TimerHandler, @unchecked Sendable {
    // @unchecked: carried through other lanes, touched on the connection's.

    /// From which responses have room for new leaders.
    static let hintVersion: Int16 = 10
    /// About the memory that one takes without its lists.
    private static let memoryByteCount = 192

    private let broker: BrokerLane
    /// Read into before `start`.
    var request = FlatProduceRequest()
    /// Nil between requests.
    private var current: RequestContext?
    private var terms = ProduceOptions()
    private var groups = ProduceLaneBatches()
    private var pendingGroupCount = 0
    private var timer: TimerID?
    private var isAnswered = false

    init(_ broker: BrokerLane) { self.broker = broker }

    var context: RequestContext {
        guard let current else { invariantFailed("a produce operation is used between two requests") }
        return current
    }

    /// - Parameter frame: holds the batches, which are handed on without a copy.
    func start(_ context: RequestContext, _ frame: BufferSlice, acks: RequiredAcks) {
        current = context
        isAnswered = false
        terms = ProduceOptions(
            acks: acks, version: context.version, timeoutMilliseconds: Int64(request.timeoutMilliseconds),
            transactionalID: request.transactionalID ?? "",
            isStreamed: context.byteCount >= StreamDelay.requestByteCount
                && (acks != .all || Self.hasRoomInWindow(context.connection)))
        split(frame, context)
        if pendingGroupCount == 0 { return answer() }
        // Groups of this lane may be done at once, the last of them with an answer.
        for group in groups where !group.start() { finish(group) }
        if !isAnswered && acks == .all {
            let lane = broker.core.lane
            timer = lane.schedule(at: lane.moment(afterMilliseconds: terms.timeoutMilliseconds), self)
        }
    }

    private static func hasRoomInWindow(_ connection: Connection) -> Bool {
        let state = connection.context as? ConnectionState
        return state?.producerWindow.hasRoom(inFlight: connection.requestsInFlight) ?? false
    }

    /// Gives each batch to the group of its partition's lane.
    private func split(_ frame: BufferSlice, _ context: RequestContext) {
        let isByID = terms.version >= RequestedTopic.firstVersionWithID
        for topic in request.topics {
            var refusal = Self.refusal(of: topic.name, isByID: isByID)
            if broker.isAuthorizing, !topic.name.isEmpty, !context.allows(.write, .topic, topic.name) {
                refusal = ProduceAnswer(.topicAuthorizationFailed)
            }
            for number in topic.partitions {
                let batch = request.batches[number]
                let partition = TopicPartition(topic: topic.name, partition: batch.partition)
                group(of: partition).add(
                    ProducePart(
                        number: number, partition: partition, topicID: topic.topicID,
                        records: slice(batch.records, of: frame)), refusal: refusal)
            }
        }
    }

    /// Why nothing goes to a topic of this name.
    private static func refusal(of name: String, isByID: Bool) -> ProduceAnswer? {
        if name.isEmpty { return ProduceAnswer(isByID ? .unknownTopicID : .invalidTopicException) }
        guard InternalTopics.contains(name) else { return nil }
        return ProduceAnswer(.invalidTopicException, "the topic is written by the broker only")
    }

    private func group(of partition: TopicPartition) -> ProduceLaneBatch {
        let lane = broker.placement.lane(of: partition)
        for group in groups where group.owner.index == lane { return group }
        let group =
            broker.memory.produceGroups[lane].take()
            ?? ProduceLaneBatch(home: broker, owner: broker.siblings.all[lane])
        group.begin(self, terms)
        groups.add(group)
        pendingGroupCount += 1
        return group
    }

    private func slice(_ range: Range<Int>?, of frame: BufferSlice) -> BufferSlice? {
        guard let range else { return nil }
        let start = frame.range.lowerBound + range.lowerBound
        return BufferSlice(frame.buffer, start..<(start + range.count))
    }

    // MARK: Answers of the lanes

    /// The group has an answer for each of its parts, or its lane has ended.
    func finish(_ group: ProduceLaneBatch) {
        if isAnswered { return }
        group.isFinished = true
        pendingGroupCount -= 1
        if pendingGroupCount == 0 { answer() }
    }

    /// Time is up: what is not acknowledged is answered so, and stays in the log.
    func timerFired(_ tag: UInt64) {
        timer = nil
        if isAnswered { return }
        for group in groups where !group.isFinished { group.abandon() }
        answer()
    }

    private func answer() {
        if isAnswered { return }
        isAnswered = true
        let (context, core) = (context, broker.core)
        if let timer = timer.take() { core.lane.cancel(timer) }
        let waits = ProduceWaits(groups, arrival: context.arrival)
        if !groups.allSatisfy(\.isAcknowledged) {
            answerEach(context)
        } else if terms.acks == .none {
            context.completeWithoutResponse()
        } else {
            acknowledge(context)
        }
        if terms.acks != .none { waits?.note(in: core.metrics) }
        retire(context)
    }

    /// Leaves all objects to later requests, unless time was up: other lanes may still work with them then.
    private func retire(_ context: RequestContext) {
        let used = exchange(&groups, with: ProduceLaneBatches())
        if pendingGroupCount > 0 { return }
        for group in used { group.retire() }
        current = nil
        context.retire()
        let listByteCount = request.topics.reservedByteCount + request.batches.reservedByteCount
        broker.memory.produceOperations.keep(self, byteCount: Self.memoryByteCount + listByteCount)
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
        if terms.acks == .none {
            // There is no other way to say so: the client asks for metadata again when it connects.
            if firstFailure != nil {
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

    /// Asked for in the order of the parts.
    private func answer(of number: Int) -> ProduceAnswer {
        for group in groups where group.isFinished {
            if let answer = group.takeAnswer(of: number) { return answer }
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

/// The groups of one request, linked to each other, which needs no memory of its own.
private struct ProduceLaneBatches: Sequence, IteratorProtocol {
    private var first: ProduceLaneBatch?

    mutating func add(_ group: ProduceLaneBatch) {
        group.next = first
        first = group
    }

    mutating func next() -> ProduceLaneBatch? {
        defer { first = first?.next }
        return first
    }
}

/// How long a produce request has waited for the log of this broker, and then for followers.
private struct ProduceWaits {
    private var start: UInt64
    private var storeTime: UInt64?

    /// Nil if time was up before all groups had an answer.
    init?(_ groups: ProduceLaneBatches, arrival: UInt64) {
        start = arrival
        for group in groups {
            if !group.isFinished { return nil }
            start = max(start, group.appendTime)
            if let time = group.storeTime { storeTime = max(storeTime ?? 0, time) }
        }
    }

    /// The request has its response.
    func note(in metrics: LaneMetrics) {
        metrics.noteWait(.disk, from: start, to: storeTime ?? metrics.lastEnd)
        if let storeTime { metrics.noteWait(.replication, from: storeTime, to: metrics.lastEnd) }
    }
}
