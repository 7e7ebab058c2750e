internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import SystemIO

/// ReadReplica, an API of dmq's own: a damaged replica reads verified batches from this broker, whatever its
/// role for the partition is.
enum ReadReplicaHandler {
    static let served = [
        ServedAPI(0...0, .cluster(.clusterAction)) { (request: ReadReplicaRequest, context) in
            guard let topic = context.core.metadata.topics[request.topicID] else {
                return context.respond(ReadReplicaResponse(errorCode: .unknownTopicID))
            }
            let partition = TopicPartition(topic: topic.name, partition: request.partitionIndex)
            guard context.core.knows(partition) else {
                return context.respond(ReadReplicaResponse(errorCode: .unknownTopicOrPartition))
            }
            let throttle = RepairThrottle(.sending, partition, context.core)
            var limited = request
            limited.maxBytes = min(request.maxBytes, Int32(throttle.byteLimit))
            throttle.wait(atMost: request.maxBytes > 0 ? longestPauseMilliseconds : 0) {
                answer(limited, partition, throttle, context)
            }
        }
    ]

    /// The most bytes of a response beyond its first batch, because the lane copies them.
    static let byteLimit = 1 << 20
    /// The repairs of a lane share a connection, and their pauses together must stay below its time-out.
    private static let longestPauseMilliseconds: Int64 = 3_000
    /// Longer than the pause between two attempts, so that a purge can spoil only the first of them.
    private static let purgePauseMilliseconds: UInt64 = 60_000

    private static func answer(
        _ request: ReadReplicaRequest, _ partition: TopicPartition, _ throttle: RepairThrottle,
        _ context: RequestContext
    ) {
        context.broker.gatherFromLogs(
            [partition], partition: { $0 },
            failed: { _ in ReadReplicaResponse(errorCode: .kafkaStorageError) },
            work: { owner, partition, access throws(ReplicaError) in
                try read(request, partition, owner.core, access)
            },
            done: {
                throttle.record($0[0].batches.count)
                context.respond($0[0])
            })
    }

    private static func read(
        _ request: ReadReplicaRequest, _ partition: TopicPartition, _ core: LaneCore, _ access: DiskAccess
    ) throws(ReplicaError) -> ReadReplicaResponse {
        guard let log = core.logs[partition], log.topicID == request.topicID, log.directory.failure == nil
        else { return ReadReplicaResponse(errorCode: .replicaNotAvailable) }
        var response = ReadReplicaResponse(
            isDamaged: log.repairs.lacksRecords, compactedEndOffset: log.repairs.compactedEndOffset,
            purgeMark: core.brokerEpoch << 24 &+ Int64(log.compaction.purgeCount))
        guard request.maxBytes > 0 else { return response }
        if let range = log.repairs.damagedRanges.first(where: { $0.contains(request.offset) }) {
            (response.errorCode, response.resumeOffset) = (.corruptMessage, range.upperBound)
        } else if request.offset < log.logStartOffset {
            (response.errorCode, response.resumeOffset) = (.offsetOutOfRange, log.logStartOffset)
        } else if request.offset >= log.writtenEndOffset {
            response.errorCode = .offsetOutOfRange
        } else {
            log.repairs.deferPurging(forMilliseconds: purgePauseMilliseconds)
            do throws(LogError) {
                let found = try log.read(
                    from: request.offset, maximumByteCount: Int(request.maxBytes),
                    limit: .logEnd, access: access.verifying)
                guard let slice = found.slice else { return response }
                let batches = try LogMove.bytes(of: slice)
                response.batches = Array(copying: batches.bytes)
            } catch {
                throw .log(partition, error)
            }
        }
        return response
    }
}
