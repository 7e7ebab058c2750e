internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import NodeLinks
internal import ObjectStore
internal import RecordFormat
internal import RemoteLog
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

    func readCopy(of partition: TopicPartition, from offset: Offset, then: @escaping (CopyReading) -> Void) {
        let (committed, archive) = (
            CommittedLog(partition, core.metadata), core.metadata.remoteLogs.archive ?? ""
        )
        storage.run(.reads, for: core.lane) { storage -> CopyReading in
            guard let committed, committed.manifest.phase == .live else { return .lacking(resumeOffset: nil) }
            let (manifest, keys, reader) = (committed.manifest, committed.keys, storage.reader)
            do throws(ObjectStoreError) {
                return .batches(try reader.batches(from: offset, in: manifest, keys) ?? [])
            } catch {
                guard error.kind == .notFound || error.kind == .damaged else { throw error }
                // A wrong bucket, or a folder that is not mounted, lacks the object too.
                try reader.checkSharedAfterLoss(manifest, keys, archive: archive)
                return .lacking(resumeOffset: try reader.endOfDamage(at: offset, in: manifest, keys))
            }
        } then: { result in
            switch result {
            case .success(let reading): then(reading)
            case .failure(let error): then(.unknown(reason: error.description))
            }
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
