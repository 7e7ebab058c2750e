internal import Base
internal import KafkaProtocol
internal import LogStorage
internal import ObjectStore
internal import RecordFormat
internal import RemoteLog
internal import Settings
internal import Transport

/// The part of a ListOffsets request by timestamp that concerns the records below a local log.
struct RemoteSearch: Sendable {
    typealias Answer = ListOffsetsResponse.ListOffsetsPartitionResponse

    private let log: CommittedLog
    private let localStart: Offset
    /// Nil for the largest.
    private let timestamp: Timestamp?

    /// Nil if all records are local. On the partition's lane.
    init?(for timestamp: Timestamp?, below local: PartitionLog, _ core: LaneCore) {
        guard local.earliestOffset < local.logStartOffset,
            let log = CommittedLog(local.partition, core.metadata)
        else { return nil }
        self.log = log
        self.timestamp = timestamp
        localStart = local.logStartOffset
    }

    /// Waits for the store.
    private func answer(instead local: Answer, _ reader: BucketReader) throws(ObjectStoreError) -> Answer {
        let wanted =
            timestamp
            ?? Timestamp(log.manifest.reduce(max(local.timestamp, 0)) { max($0, $1.newestMilliseconds) })
        guard let found = try reader.search(for: wanted, below: localStart, in: log.manifest, log.keys) else {
            return local
        }
        return Answer(
            timestamp: found.record.timestamp.rawValue, offset: found.record.offset,
            leaderEpoch: found.leaderEpoch)
    }

    /// Replaces the answers of local logs where the bucket has an earlier record.
    /// - Parameter timeout: of the request, in milliseconds (KIP-1075); 0 or less for the broker's.
    static func complete(
        _ parts: [(local: Answer, search: RemoteSearch?)], timeout: Int32, on broker: BrokerLane,
        then: @escaping ([Answer]) -> Void
    ) {
        var pendingCount = parts.count { $0.search != nil }
        guard pendingCount > 0, let storage = broker.siblings.remoteStorage else {
            return then(parts.map { $0.search == nil ? $0.local : Answer(errorCode: .kafkaStorageError) })
        }
        var answers = parts.map { $0.search == nil ? $0.local : Answer(errorCode: .requestTimedOut) }
        let (core, isOver) = (broker.core, Locked(false))
        let limit = timeout > 0 ? Int64(timeout) : core.settings[BrokerSettings.remoteListOffsetsMilliseconds]
        let timer = core.lane.schedule(afterMilliseconds: limit) {
            isOver.withLock { $0 = true }
            then(answers)
        }
        for (number, part) in parts.enumerated() {
            guard let search = part.search else { continue }
            storage.run(.searches, for: core.lane) { storage -> Answer in
                if isOver.withLock({ $0 }) { throw ObjectStoreError(.cancelled, "the request has timed out") }
                return try search.answer(instead: part.local, storage.reader)
            } then: { result in
                storage.failures.note("search by timestamp", result, now: core.monotonicTime)
                answers[number] = (try? result.get()) ?? Answer(errorCode: .kafkaStorageError)
                pendingCount -= 1
                guard pendingCount == 0, !isOver.withLock({ $0 }) else { return }
                core.lane.cancel(timer)
                then(answers)
            }
        }
    }
}
