internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Transport

/// DeleteRecords: moves log start offsets forward. Answered when the new offsets are durable here and all
/// live followers have them, or when the request's time-out ends.
enum DeleteRecordsHandler {
    static let served = ServedAPI(0...2, .topic(.delete)) { (request: DeleteRecordsRequest, context) in
        handle(request, context)
    }

    private struct Deletion: LogEndQuestion {
        let partition: TopicPartition
        let offset: Offset
        var arrivalEndOffset = Offset(.max)
    }

    /// The answer for one partition, and the write that makes the new log start offset durable.
    private struct Deleted: Sendable {
        let partition: TopicPartition
        var answer: Answer
        var write: LogStartWrite?
    }

    private typealias Answer = DeleteRecordsResponse.DeleteRecordsPartitionResult

    private static func refused(_ code: ErrorCode) -> Answer { Answer(lowWatermark: -1, errorCode: code) }

    private static func handle(_ request: DeleteRecordsRequest, _ context: RequestContext) {
        let deadline = context.core.lane.moment(
            afterMilliseconds: Int64(request.timeoutMilliseconds))
        let deletions = request.topics.flatMap { (topic) -> [Deletion] in
            topic.partitions.map {
                Deletion(
                    partition: TopicPartition(topic: topic.name, partition: $0.partitionIndex),
                    offset: $0.offset)
            }
        }
        let allowed = context.allowed(.delete, .topic, request.topics.lazy.map(\.name))
        context.broker.gather(
            deletions, partition: { $0.partition }, lost: nil as Deleted?,
            prepare: { core, deletions, then in
                AcknowledgedRecords.wait(
                    for: deletions, where: { allowed.contains($0.partition.topic) }, core, then: then)
            }
        ) { broker, deletion in
            allowed.contains(deletion.partition.topic)
                ? delete(deletion, broker)
                : Deleted(partition: deletion.partition, answer: refused(.topicAuthorizationFailed))
        } done: { found in
            let deleted = zip(deletions, found).map {
                $1 ?? Deleted(partition: $0.partition, answer: refused(.notLeaderOrFollower))
            }
            whenDurable(deleted, context) { deleted in
                whenReplicated(deleted, until: deadline, context) { respond(to: request, $0, context) }
            }
        }
    }

    private static func respond(
        to request: DeleteRecordsRequest, _ answers: [Answer], _ context: RequestContext
    ) {
        OffsetHandlers.note(answers.map(\.errorCode), "records not deleted", context)
        var rest = answers[...]
        context.respond(
            DeleteRecordsResponse(
                topics: request.topics.map { topic in
                    DeleteRecordsResponse.DeleteRecordsTopicResult(
                        name: topic.name,
                        partitions: topic.partitions.map { asked in
                            var answer = rest.removeFirst()
                            answer.partitionIndex = asked.partitionIndex
                            if answer.errorCode == .none {
                                context.noteChange(
                                    .delete, .topic, topic.name,
                                    [LogField("recordsOf", asked.partitionIndex)])
                            }
                            return answer
                        })
                }))
    }

    // MARK: The leader's log

    private static func delete(_ deletion: Deletion, _ broker: BrokerLane) -> Deleted {
        let partition = deletion.partition
        func refuse(_ code: ErrorCode) -> Deleted { Deleted(partition: partition, answer: refused(code)) }
        do throws(ReplicaError) {
            if InternalTopics.contains(partition.topic) { return refuse(.invalidTopicException) }
            let leader = try broker.core.leader(of: partition)
            if leader.isDeleted { return refuse(.unknownTopicOrPartition) }
            if broker.core.metadata.isProtected(topic: partition.topic) { return refuse(.policyViolation) }
            // What compaction keeps is not the clients' to delete.
            guard leader.log.configuration.cleanupPolicy.contains(.delete) else {
                return refuse(.policyViolation)
            }
            // -1 stands for the high watermark.
            guard deletion.offset >= Offset(-1) else { return refuse(.offsetOutOfRange) }
            let end = min(leader.log.highWatermark, deletion.arrivalEndOffset)
            let offset = deletion.offset == Offset(-1) ? end : deletion.offset
            if leader.log.isTiered {
                guard offset <= leader.log.highWatermark else { return refuse(.offsetOutOfRange) }
                guard let bucket = broker.hooks.bucket else {
                    return refuse(.kafkaStorageError)
                }
                // The low watermark passes the offset once the controller has committed it.
                bucket.deleteRecords(of: partition, before: offset)
                return Deleted(
                    partition: partition,
                    answer: Answer(lowWatermark: max(offset, leader.log.earliestOffset).rawValue))
            }
            let start = try leader.deleteRecords(before: offset)
            return Deleted(
                partition: partition, answer: Answer(lowWatermark: start.rawValue),
                write: leader.log.checkpoints.noteLogStart())
        } catch {
            return refuse(ErrorMapping.code(error))
        }
    }

    /// Writes the new log start offsets on another thread: the response promises that the records stay
    /// deleted.
    private static func whenDurable(
        _ deleted: [Deleted], _ context: RequestContext, _ then: @escaping ([Deleted]) -> Void
    ) {
        let directories = Set(deleted.compactMap { $0.write?.directoryPath })
        if directories.isEmpty { return then(deleted) }
        let write = { @Sendable in
            deleted.map { one in
                var one = one
                do throws(LogError) { try one.write?.write() } catch {
                    one.answer = refused(ErrorMapping.code(error))
                }
                return one
            }
        }
        context.broker.awaitWorker(.directories(directories), write, then)
    }

    // MARK: The followers' logs

    private static func whenReplicated(
        _ deleted: [Deleted], until deadline: UInt64, _ context: RequestContext,
        _ then: @escaping ([Answer]) -> Void
    ) {
        let gathering = GatheredAnswers(count: deleted.count, then)
        for (number, one) in deleted.enumerated() {
            guard one.answer.errorCode == .none else {
                gathering.recordAnswer(one.answer, number)
                continue
            }
            context.broker.ask(one.partition, lost: refused(.notLeaderOrFollower)) { owner, done in
                wait(for: one, until: deadline, owner, done)
            } done: {
                gathering.recordAnswer($0, number)
            }
        }
        if deleted.isEmpty { gathering.finishIfEmpty() }
    }

    /// On the partition's lane.
    private static func wait(
        for one: Deleted, until deadline: UInt64, _ owner: BrokerLane, _ done: @escaping (Answer) -> Void
    ) {
        do throws(ReplicaError) {
            let leader = try owner.core.leader(of: one.partition)
            let offset = Offset(one.answer.lowWatermark)
            let lowWatermark = leader.lowWatermark
            if lowWatermark >= offset { return done(Answer(lowWatermark: lowWatermark.rawValue)) }
            let lane = owner.core.lane
            var timer: TimerID?
            let id = leader.waitForDeletion(before: offset) { result in
                if let timer { lane.cancel(timer) }
                switch result {
                case .success(let lowWatermark): done(Answer(lowWatermark: lowWatermark.rawValue))
                case .failure(let error): done(refused(ErrorMapping.code(error)))
                }
            }
            let now = lane.now
            let milliseconds = deadline > now ? Int64(clamping: (deadline - now) / 1_000_000) : 0
            timer = lane.schedule(afterMilliseconds: milliseconds) { [weak leader] in
                leader?.cancel(id)
                // The records are deleted here, and followers that come back learn of it.
                done(Answer(lowWatermark: lowWatermark.rawValue, errorCode: .requestTimedOut))
            }
        } catch {
            done(refused(ErrorMapping.code(error)))
        }
    }
}
