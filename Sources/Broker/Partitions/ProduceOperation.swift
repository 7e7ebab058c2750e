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
/// Small producers send one batch a request, so this is made for one partition, with few allocations, and
/// serves any number.
final class ProduceOperation: TimerHandler, @unchecked Sendable {
    // @unchecked: carried through other lanes, touched on the connection's.

    /// From which responses have room for new leaders.
    static let hintVersion: Int16 = 10

    let context: RequestContext
    let acks: RequiredAcks
    let timeoutMilliseconds: Int64
    private let topics: [ProduceRequest.TopicProduceData]
    /// Batches of all topics.
    private let partCount: Int
    /// Of a producer with transactions; empty otherwise.
    let transactionalID: String
    /// Whether the request is large, and its producer goes on without waiting for a sync.
    let isStreamed: Bool
    private var groups = ProduceGroups()
    private var pendingGroupCount = 0
    private var timer: TimerID?
    private var isAnswered = false

    init(_ request: ProduceRequest, _ context: RequestContext, acks: RequiredAcks) {
        self.context = context
        self.acks = acks
        timeoutMilliseconds = Int64(request.timeoutMilliseconds)
        topics = request.topicData
        partCount = topics.reduce(0) { $0 + $1.partitionData.count }
        transactionalID = request.transactionalID ?? ""
        isStreamed =
            context.byteCount >= StreamDelay.requestByteCount
            && (acks != .all || Self.hasRoomInWindow(context.connection))
    }

    private static func hasRoomInWindow(_ connection: Connection) -> Bool {
        let state = connection.context as? ConnectionState
        return state?.producerWindow.hasRoom(inFlight: connection.requestsInFlight) ?? false
    }

    /// - Parameter frame: holds the batches, which are handed on without a copy.
    func start(_ frame: BufferSlice) {
        split(frame)
        if pendingGroupCount == 0 { return answer() }
        // Groups of this lane may be done at once, the last of them with an answer.
        for group in groups where !group.start() { finish(group) }
        if !isAnswered && acks == .all {
            let lane = context.core.lane
            timer = lane.schedule(at: lane.moment(afterMilliseconds: timeoutMilliseconds), self)
        }
    }

    /// Gives each batch to the group of its partition's lane.
    private func split(_ frame: BufferSlice) {
        let isByID = context.version >= 13
        var number = 0
        for topic in topics {
            let name =
                isByID ? context.core.metadata.topics[topic.topicID]?.name ?? "" : topic.name
            var refusal = Self.refusal(of: name, isByID: isByID)
            if context.broker.isAuthorizing, !name.isEmpty, !context.allows(.write, .topic, name) {
                refusal = ProduceAnswer(.topicAuthorizationFailed)
            }
            for data in topic.partitionData {
                let partition = TopicPartition(topic: name, partition: data.index)
                group(of: partition, expecting: partCount - number).add(
                    ProducePart(
                        number: number, partition: partition, topicID: topic.topicID,
                        records: slice(data.records, of: frame)), refusal: refusal)
                number += 1
            }
        }
    }

    /// Why nothing goes to a topic of this name.
    private static func refusal(of name: String, isByID: Bool) -> ProduceAnswer? {
        if name.isEmpty { return ProduceAnswer(isByID ? .unknownTopicID : .invalidTopicException) }
        guard InternalTopics.contains(name) else { return nil }
        return ProduceAnswer(.invalidTopicException, "the topic is written by the broker only")
    }

    private func group(of partition: TopicPartition, expecting count: Int) -> ProduceGroup {
        let lane = context.broker.placement.lane(of: partition)
        for group in groups where group.owner.index == lane { return group }
        let group = ProduceGroup(operation: self, owner: context.broker.siblings.all[lane], expecting: count)
        groups.add(group)
        pendingGroupCount += 1
        return group
    }

    private func slice(_ records: RecordBytes?, of frame: BufferSlice) -> BufferSlice? {
        guard let range = records?.range else { return nil }
        let start = frame.range.lowerBound + range.lowerBound
        return BufferSlice(frame.buffer, start..<(start + range.count))
    }

    // MARK: Answers of the lanes

    /// The group has an answer for each of its parts, or its lane has ended.
    func finish(_ group: ProduceGroup) {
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
        if let timer { context.core.lane.cancel(timer) }
        let waits = ProduceWaits(groups, arrival: context.arrival)
        defer { if acks != .none { waits?.note(in: context.core.metrics) } }
        if acks != .none && groups.allSatisfy(\.isAcknowledged) { return acknowledge() }
        var firstFailure: (name: String, answer: ProduceAnswer)?
        var number = 0
        var hints = LeaderHints(context, since: Self.hintVersion)
        let responses = topics.map { topic in
            ProduceResponse.TopicProduceResponse(
                name: topic.name, topicID: topic.topicID,
                partitionResponses: topic.partitionData.map { data in
                    let answer = self.answer(of: number)
                    number += 1
                    if answer.error != .none && firstFailure == nil {
                        firstFailure = (Self.name(of: topic, data.index), answer)
                    }
                    return answer.response(
                        partition: data.index, leader: leader(of: topic, data.index, answer, &hints))
                })
        }
        groups = ProduceGroups()
        if let firstFailure { log(firstFailure.name, firstFailure.answer) }
        if acks == .none {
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

    /// All batches were appended where the client sent them.
    private func acknowledge() {
        // Taken out, because a response may cause further ones.
        var appends = exchange(&context.broker.encoder.appends, with: [])
        for number in 0..<partCount {
            let answer = answer(of: number)
            appends.append(
                ProduceAcknowledgement.Append(
                    baseOffset: answer.baseOffset, logAppendTime: answer.logAppendTime,
                    logStartOffset: answer.logStartOffset))
        }
        groups = ProduceGroups()
        context.respond(ProduceAcknowledgement(topics, appends))
        appends.clearForReuse()
        context.broker.encoder.appends = appends
    }

    /// The leader to name in the response; nil if the client knows it.
    private func leader(
        of topic: ProduceRequest.TopicProduceData, _ index: Int32, _ answer: ProduceAnswer,
        _ hints: inout LeaderHints
    ) -> PartitionImage? {
        if answer.error == .none && !answer.isForwarded { return nil }
        // Version 13 and later name topics by their IDs.
        let name = topic.name.isEmpty ? context.core.metadata.topics[topic.topicID]?.name ?? "" : topic.name
        let partition = TopicPartition(topic: name, partition: index)
        return answer.isForwarded
            ? hints.leader(of: partition) : hints.leader(of: partition, after: answer.error)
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

    private static func name(of topic: ProduceRequest.TopicProduceData, _ partition: Int32) -> String {
        "\(topic.name.isEmpty ? "\(topic.topicID)" : topic.name)-\(partition)"
    }
}

/// The groups of one request, linked to each other, which needs no memory of its own.
private struct ProduceGroups: Sequence, IteratorProtocol {
    private var first: ProduceGroup?

    mutating func add(_ group: ProduceGroup) {
        group.next = first
        first = group
    }

    mutating func next() -> ProduceGroup? {
        defer { first = first?.next }
        return first
    }
}

/// How long a produce request has waited for the log of this broker, and then for followers.
private struct ProduceWaits {
    private var start: UInt64
    private var storeTime: UInt64?

    /// Nil if time was up before all groups had an answer.
    init?(_ groups: ProduceGroups, arrival: UInt64) {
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
