internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import ObjectStore
internal import RecordFormat
internal import RemoteLog
internal import Transport

/// Copies the records of `_schemas` to the bucket when they have changed. It works on the first lane of the
/// topic's leader.
final class SchemaUploader {
    /// While this stays the same, so do the records.
    private struct Version: Equatable {
        let archive: String
        let topicID: TopicID
        let leaderEpoch: LeaderEpoch
        var end = Offset.zero

        func request(from offset: Offset) -> ReadSchemasRequest {
            ReadSchemasRequest(topicID: topicID, leaderEpoch: leaderEpoch, offset: offset)
        }
    }

    private unowned let broker: BrokerLane
    private let storage: RemoteStorage
    private var written: Version?
    private var isRunning = false
    private var hasEnded = false
    private var nextMoment: UInt64 = 0
    /// What the running upload has read so far.
    private var batches: [UInt8] = []
    /// They are called when no upload runs.
    private var waiters: [() -> Void] = []

    private static let operation = "copy of schemas"
    /// Each upload has all records, so a pause after it limits what a large, busy registry costs.
    private static let bytesPerMillisecond = 1_000

    init(_ broker: BrokerLane, _ storage: RemoteStorage) {
        self.broker = broker
        self.storage = storage
    }

    private var core: LaneCore { broker.core }

    func tick() {
        guard broker.index == 0, !isRunning, core.lane.now >= nextMoment else { return }
        guard let archive = core.metadata.remoteLogs.archive,
            let topic = core.metadata.topics[SchemaTopic.name],
            core.metadata.remoteLogs.folders[topic.id] == nil,
            let partition = topic.partitions.first, partition.leader == core.nodeID
        else {
            storage.failures.forget(Self.operation)
            return
        }
        isRunning = true
        var version = Version(archive: archive, topicID: topic.id, leaderEpoch: partition.leaderEpoch)
        ask(version.request(from: Offset(Int64.max))) { [self] response in
            version.end = response.highWatermark
            if response.isCurrent, version != written { read(version, from: .zero) } else { finish() }
        }
    }

    /// Compares the records with the bucket, and writes them again if its copy is missing or damaged.
    func verify(then: @escaping () -> Void) {
        whenIdle { [self] in
            (written, nextMoment) = (nil, 0)
            tick()
            whenIdle(then)
        }
    }

    /// Drops the waiters, which hold this object.
    func end() { (hasEnded, waiters) = (true, []) }

    private func whenIdle(_ body: @escaping () -> Void) {
        if isRunning { waiters.append(body) } else { body() }
    }

    private func finish(_ result: Result<Void, ObjectStoreError>? = nil) {
        if hasEnded { return }
        if let result { storage.failures.note(Self.operation, result, now: core.monotonicTime) }
        (isRunning, batches) = (false, [])
        while !isRunning, !waiters.isEmpty { waiters.removeFirst()() }
    }

    private func fail(_ reason: String) {
        pause()
        finish(.failure(ObjectStoreError(.unreadableSource, "\(SchemaTopic.partition) \(reason)")))
    }

    private func pause() {
        nextMoment = core.lane.moment(afterMilliseconds: Int64(batches.count / Self.bytesPerMillisecond))
    }

    /// - Parameter then: not called after an error, which ends the upload.
    private func ask(_ request: ReadSchemasRequest, then: @escaping (ReadSchemasResponse) -> Void) {
        if hasEnded { return }
        broker.hooks.readSchemas(request) { [self] response in
            if hasEnded { return }
            switch response.errorCode {
            case .none: then(response)
            case .notLeaderOrFollower: finish()
            default: fail("cannot be read: \(response.errorCode)")
            }
        }
    }

    private func read(_ version: Version, from offset: Offset) {
        ask(version.request(from: offset)) { [self] response in
            let next = Self.endOffset(of: response.batches) ?? offset
            batches += response.batches
            guard batches.count <= SchemaCopy.maximumByteCount else {
                return fail("has more than \(SchemaCopy.maximumByteCount >> 20) MiB; save it with dmq backup")
            }
            // The end may move meanwhile, and compaction may drop records in favour of the new ones.
            guard next > offset, next < response.highWatermark else { return upload(version) }
            core.lane.schedule(afterMilliseconds: 0) { [self, next] in read(version, from: next) }
        }
    }

    private static func endOffset(of batches: [UInt8]) -> Offset? {
        var end: Offset?
        // The upload reports a damaged batch.
        try? RecordBatch.forEachBatch(in: batches.span.bytes) { end = $1.nextOffset }
        return end
    }

    private func upload(_ version: Version) {
        let settings = core.metadata.configurations[.topic(SchemaTopic.name)]
        pause()
        storage.run(.upkeep, for: core.lane) { [batches] storage -> Void in
            try storage.writer.publish(
                SchemaCopy(batches: batches, settings: settings), archive: version.archive)
        } then: { [self] result in
            if case .success = result { written = version }
            finish(result)
        }
    }
}
