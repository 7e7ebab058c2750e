internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import ObjectStore
internal import RecordFormat
internal import Replication
internal import Settings

extension TieringService: BucketHook {
    typealias Answer = RemoteSearch.Answer

    var report: RemoteStorageReport { storage.report(now: core.monotonicTime) }
    var damage: [ScrubResponse.Damage] { storage.failures.damage }

    func read(
        _ committed: CommittedLog, of replica: any ReadableReplica, from offset: Offset, maximumByteCount: Int
    ) throws(ReplicaError) -> RemoteRecords? { try reads.read(committed, replica, offset, maximumByteCount) }

    func wait(_ reader: AnyObject, _ wake: @escaping () -> Void) { reads.wait(reader, wake) }

    func readCopy(of partition: TopicPartition, from offset: Offset, then: @escaping ([UInt8]?) -> Void) {
        let committed = CommittedLog(partition, core.metadata)
        storage.run(.reads, for: core.lane) { storage -> [UInt8]? in
            guard let committed, committed.manifest.phase == .live else { return nil }
            return try storage.reader.batches(from: offset, in: committed.manifest, committed.keys)
        } then: { result in
            then(try? result.get())
        }
    }

    func search(_ parts: [RemoteSearch.Part], timeout: Int32, then: @escaping ([Answer]) -> Void) {
        var pendingCount = parts.count { $0.search != nil }
        var answers = parts.map { $0.search == nil ? $0.local : Answer(errorCode: .requestTimedOut) }
        let isOver = Locked(false)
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
            } then: { [core, storage] result in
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
