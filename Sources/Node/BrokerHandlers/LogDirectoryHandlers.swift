internal import Base
internal import BrokerCore
internal import ClusterRules
internal import KafkaProtocol
internal import LogStorage
internal import RaftController
internal import RecordFormat
internal import Replication
internal import SystemIO

/// DescribeLogDirs and AlterReplicaLogDirs: the content and free space of the log directories, and moves
/// between them (KIP-113, KIP-827, KIP-1066).
enum LogDirectoryHandlers {
    static let served = [
        ServedAPI(0...5, .cluster(.describe)) { (request: DescribeLogDirsRequest, context) in
            describe(request, context)
        },
        ServedAPI(0...2, .cluster(.alter)) { (request: AlterReplicaLogDirsRequest, context) in
            alter(request, context)
        },
    ]

    private typealias DirectoryAnswer = DescribeLogDirsResponse.DescribeLogDirsResult
    private typealias TopicAnswer = DescribeLogDirsResponse.DescribeLogDirsTopic
    private typealias PartitionAnswer = DescribeLogDirsResponse.DescribeLogDirsPartition

    /// A log of one lane.
    private struct FoundReplica: Sendable {
        let partition: TopicPartition
        let directoryPath: String
        let byteCount: Int64
        /// For a copy, the records that it lacks.
        let offsetLag: Int64
        let isCopy: Bool
        var remote: RemoteLogReport?
    }

    /// A slow or hanging disk may block a lane. Its replicas are left out then, so that the answer can name
    /// the disk.
    private static let blockedLaneMilliseconds: Int64 = 500
    private static let firstVersionWithTags: Int16 = 2

    private static func describe(_ request: DescribeLogDirsRequest, _ context: RequestContext) {
        let wanted = request.topics.map { topics in
            Set(
                topics.flatMap { topic in
                    topic.partitions.map { TopicPartition(topic: topic.topic, partition: $0) }
                })
        }
        let isTroubled = context.core.logs.store.directories.contains {
            $0.directory.activity.pace != .normal
        }
        let limit = isTroubled ? blockedLaneMilliseconds : nil
        context.broker.gatherFromAllReplicas(atMostMilliseconds: limit) { broker in
            (
                replicas: replicas(of: broker, wanted),
                lost: broker.core.replicas.lostRecords.recentCounts(now: broker.core.monotonicTime)
            )
        } done: { answers in
            let results = context.core.configuration.directoryPaths.map { path in
                var result = describe(path, context)
                result.lostRecordCount = answers.reduce(0) { $0 + ($1.lost[path] ?? 0) }
                return result
            }
            var response = DescribeLogDirsResponse(results: results)
            if context.version >= firstVersionWithTags, let report = RemoteStorageReport(of: context.broker) {
                response.unknownTaggedFields = report.fields
            }
            let count = answers.reduce(0) { $0 + $1.replicas.count }
            context.respond(itemCount: count) { [head = response, version = context.version] in
                let byDirectory = Dictionary(grouping: answers.flatMap(\.replicas), by: \.directoryPath)
                var response = head
                for (index, result) in head.results.enumerated() where result.errorCode == .none {
                    response.results[index].topics = topics(
                        byDirectory[result.logDir] ?? [], version: version)
                }
                return response
            }
        }
    }

    private static func topics(_ replicas: [FoundReplica], version: Int16) -> [TopicAnswer] {
        let byTopic = NameDictionary(grouping: replicas, by: \.partition.topic)
        return byTopic.sorted { $0.key < $1.key }.map { topic, replicas in
            let sorted = replicas.sorted { $0.partition.partition < $1.partition.partition }
            return TopicAnswer(name: topic, partitions: sorted.map { describe($0, version: version) })
        }
    }

    private static func replicas(
        of broker: BrokerLane, _ wanted: Set<TopicPartition>?
    ) -> [FoundReplica] {
        broker.core.logs.all.flatMap { (log) -> [FoundReplica] in
            // The metadata's own log is no replica of a topic.
            guard log.partition != MetadataLog.partition, wanted?.contains(log.partition) ?? true else {
                return []
            }
            var found = [
                FoundReplica(
                    partition: log.partition, directoryPath: log.directory.path, byteCount: log.byteCount,
                    offsetLag: max(log.highWatermark.rawValue - log.logEndOffset.rawValue, 0), isCopy: false,
                    remote: RemoteLogReport(log, broker.core))
            ]
            if let move = broker.core.logs.move(of: log.partition) {
                found.append(
                    FoundReplica(
                        partition: log.partition, directoryPath: move.targetPath,
                        byteCount: move.future.byteCount, offsetLag: move.lag, isCopy: true))
            } else if let target = broker.core.logs.announcedTarget(of: log.partition) {
                // The move waits for its turn. Tools take a replica without a future one for finished.
                found.append(
                    FoundReplica(
                        partition: log.partition, directoryPath: target.path, byteCount: 0,
                        offsetLag: log.logEndOffset.rawValue - log.logStartOffset.rawValue, isCopy: true))
            }
            return found
        }
    }

    private static func describe(_ path: String, _ context: RequestContext) -> DirectoryAnswer {
        // One that could not be opened at the start is not in the store.
        guard
            let opened = context.core.logs.store.directories.first(where: { $0.directory.path == path }),
            opened.directory.failure == nil
        else { return refuse(path, "it is offline", context) }
        // The last measurement, because some file systems need the disk to answer this. -1 means unknown.
        let space = opened.directory.space
        var answer = DirectoryAnswer(
            logDir: path, totalBytes: space?.total ?? -1, usableBytes: space?.available ?? -1,
            isCordoned: context.core.logs.cordonedPaths.contains(path))
        answer.troubleCode = opened.directory.trouble?.rawValue
        if let use = opened.directory.scheduler.use, context.version >= firstVersionWithTags {
            let rates = [Int64(use.bytesPerSecond), Int64(use.requestsPerSecond)]
            let limits: [Int64] = DiskUse.Limit.allCases.map { use.reachedLimits.contains($0) ? 1 : 0 }
            let journal = [opened.directory.journalPlace.rawValue]
            answer.unknownTaggedFields.append(DiskLoadField.make(numbers: rates + limits + journal))
        }
        let strays = opened.directory.strays.known.filter { $0.reason == nil }
        if !strays.isEmpty { answer.strayByteCount = strays.reduce(0) { $0 + $1.byteCount } }
        return answer
    }

    private static func describe(_ replica: FoundReplica, version: Int16) -> PartitionAnswer {
        var answer = PartitionAnswer(
            partitionIndex: replica.partition.partition, partitionSize: replica.byteCount,
            offsetLag: replica.offsetLag, isFutureKey: replica.isCopy)
        if version >= firstVersionWithTags, let report = replica.remote {
            answer.unknownTaggedFields = [report.field]
        }
        return answer
    }

    // MARK: Moving

    private struct Wish: Sendable {
        let partition: TopicPartition
        let path: String
    }

    private typealias TopicResult = AlterReplicaLogDirsResponse.AlterReplicaLogDirTopicResult
    private typealias PartitionResult = AlterReplicaLogDirsResponse.AlterReplicaLogDirPartitionResult

    private static func alter(_ request: AlterReplicaLogDirsRequest, _ context: RequestContext) {
        // Of several wishes for one partition the last holds, as in Kafka.
        var paths: [TopicPartition: String] = [:]
        for directory in request.dirs {
            for topic in directory.topics {
                for number in topic.partitions {
                    paths[TopicPartition(topic: topic.name, partition: number)] = directory.path
                }
            }
        }
        let wishes = paths.map { Wish(partition: $0.key, path: $0.value) }
            .sorted {
                ($0.partition.topic, $0.partition.partition) < ($1.partition.topic, $1.partition.partition)
            }
        context.broker.gather(
            wishes, partition: { $0.partition }, lost: Outcome(.replicaNotAvailable, { true })
        ) {
            broker, wish in
            Outcome(move(wish, broker), broker.core.logs.awaitAnnouncement(of: wish.partition))
        } done: { outcomes in
            whenDurable(wishes, outcomes, context) { answer(wishes, $0, context) }
        }
    }

    /// `isAnnounced` waits for the disk; see `LogManager.awaitAnnouncement`.
    private typealias Outcome = (error: ErrorCode, isAnnounced: @Sendable () -> Bool)

    /// A replica that the broker does not have yet will be created in the requested directory, so that a
    /// reassignment copies it only once. The response is an error all the same, as in Kafka.
    private static func move(_ wish: Wish, _ broker: BrokerLane) -> ErrorCode {
        guard wish.partition != MetadataLog.partition else { return .replicaNotAvailable }
        let (error, logs) = (broker.mover.move(wish.partition, to: wish.path), broker.core.logs)
        guard error == .replicaNotAvailable, logs[wish.partition] == nil else { return error }
        if logs.cordonedPaths.contains(wish.path) { return .invalidReplicaAssignment }
        guard logs.preferDirectory(wish.path, for: wish.partition) else { return .policyViolation }
        return broker.core.knows(wish.partition) ? error : .unknownTopicOrPartition
    }

    /// Syncs the log directories that replicas are to move to, on another thread: the response promises that
    /// the moves take place.
    private static func whenDurable(
        _ wishes: [Wish], _ outcomes: [Outcome], _ context: RequestContext,
        _ then: @escaping ([ErrorCode]) -> Void
    ) {
        let errors = outcomes.map(\.error)
        let accepted = Set(zip(wishes, errors).filter { $0.1 == .none }.map(\.0.path))
        let targets = context.core.logs.store.directories.map(\.directory)
            .filter { accepted.contains($0.path) }
        if targets.isEmpty { return then(errors) }
        let sync = { @Sendable in
            let errors = outcomes.map {
                $0.error != .none || $0.isAnnounced() ? $0.error : .kafkaStorageError
            }
            let failed = targets.filter { directory in
                do throws(IOError) {
                    try directory.fileSystem.syncDirectory(directory.path)
                    return false
                } catch {
                    directory.fail(error)
                    return true
                }
            }.map(\.path)
            return zip(wishes, errors).map { failed.contains($0.path) ? .kafkaStorageError : $1 }
        }
        context.broker.awaitWorker(.directories(accepted), sync, then)
    }

    private static func answer(_ wishes: [Wish], _ errors: [ErrorCode], _ context: RequestContext) {
        var results: [TopicResult] = []
        for (wish, error) in zip(wishes, errors) {
            if error != .none {
                context.logRefusal("replica not moved") {
                    [
                        LogField("partition", wish.partition), LogField("to", wish.path),
                        LogField("error", error), LogField("reason", error.message),
                    ]
                }
            } else {
                context.noteClusterChange(
                    .alter, [LogField("partition", wish.partition), LogField("to", wish.path)])
            }
            let result = PartitionResult(partitionIndex: wish.partition.partition, errorCode: error)
            if results.last?.topicName == wish.partition.topic {
                results[results.count - 1].partitions.append(result)
            } else {
                results.append(TopicResult(topicName: wish.partition.topic, partitions: [result]))
            }
        }
        context.respond(AlterReplicaLogDirsResponse(results: results))
    }

    private static func refuse(
        _ path: String, _ reason: String, _ context: RequestContext
    ) -> DirectoryAnswer {
        context.logRefusal("log directory not described") {
            [
                LogField("path", path), LogField("error", ErrorCode.kafkaStorageError),
                LogField("reason", reason),
            ]
        }
        return DirectoryAnswer(errorCode: .kafkaStorageError, logDir: path)
    }
}
