import Base
internal import ClusterTools
import DMQClient
internal import ObjectStore
import RecordFormat
internal import RemoteLog
import SystemIO

/// The schemas of an archive. Unlike tiered records, a restore downloads and produces them.
struct StoredSchemas {
    let log: SchemaLog
    private let topic: BackupContent.Topic

    private static let batchByteCount = 512 << 10

    /// Nil if the archive has no schemas, or only those of another registry whose topic is not chosen.
    /// - Parameter chosen: the archive with the chosen topics.
    /// - Throws: also if the schemas are damaged or missing.
    init?(of chosen: Archive, _ bucket: TieredBucket, warn: (String) -> Void) throws(ObjectStoreError) {
        let all = bucket.archives.first { $0.archive == chosen.archive }?.topics ?? []
        let described = all.first { $0.name == SchemaTopic.name }
        let isOwned = SchemaTopic.isOwned(SchemaTopic.name, settings: described?.settings ?? [:])
        if let described, described.folder != nil || !(isOwned || chosen.topics.contains(described)) {
            return nil
        }
        guard let copy = try bucket.reader.schemas(archive: chosen.archive) else {
            guard isOwned else { return nil }
            throw ObjectStoreError(.notFound, "the bucket has no copy of \(SchemaTopic.name)")
        }
        for key in try bucket.reader.earlierSchemaKeys(archive: chosen.archive) {
            warn(
                "\(key) is not used: it has schemas from before \(SchemaTopic.name) lost records"
            )
        }
        let settings = (described?.settings ?? copy.settings).sorted { $0.key < $1.key }
        log = copy.log
        topic = BackupContent.Topic(
            name: SchemaTopic.name, id: TopicID.none,
            replicationFactor: described.map { Int($0.replicationFactor) },
            settings: settings.map { BackupContent.ChangedSetting(name: $0.key, value: $0.value) },
            partitions: [BackupContent.Partition(number: 0, recordCount: Int64(copy.log.records.count))])
    }

    /// - Returns: nil if the cluster has the schemas afterwards, or else half a sentence with the reason.
    func restore(to target: RestoreTarget, _ client: Client, warn: (String) -> Void) async throws -> String? {
        switch try await PresentSchemas.verdict(for: topic, target, client, log: { log }) {
        case .present: return nil
        case .leave(let reason): return reason
        case .write(let presentCount):
            let restored = RestoredTopic(topic, client)
            let ends: [Offset]? = presentCount.map { [Offset(Int64($0))] }
            guard try await restored.prepare(ends, target, warn: warn) == .open else { return nil }
            _ = try await client.topic(topic.name)
            try await write(log.records.dropFirst(presentCount ?? 0), client)
            try await restored.finish(target)
            return nil
        }
    }

    /// Every run forms the same batches, so brokers recognize one that an interrupted run has sent.
    private func write(_ records: ArraySlice<Record>, _ client: Client) async throws {
        let producer = try Producer(client, RestoreRun.producerConfiguration)
        let failure = Locked<String?>(nil)
        var rest = records
        while !rest.isEmpty, failure.withLock({ $0 == nil }) {
            let start = Offset(Int64(rest.startIndex))
            let batch = try takeBatch(from: &rest)
            let header = try RecordBatchHeader(parsing: batch.bytes)
            try await producer.enqueue(batch: batch, header, to: SchemaTopic.partition) { result in
                let text = RestoreRun.failure(result, SchemaTopic.partition, start: start)
                failure.withLock { $0 = $0 ?? text }
            }
        }
        // Each batch has a completion, which gets the same failure.
        try? await producer.close()
        if let text = failure.withLock({ $0 }) { throw CommandFailure(text) }
    }

    private func takeBatch(from records: inout ArraySlice<Record>) throws -> BufferSlice {
        var builder = RecordBatchBuilder(
            codec: .none, producerID: PartitionRestore.producerID(topic, topic.partitions[0]),
            producerEpoch: ProducerEpoch(0), baseSequence: SequenceNumber(Int32(clamping: records.startIndex))
        )
        var byteCount = 0
        while byteCount < Self.batchByteCount, var record = records.popFirst() {
            byteCount += record.key?.count ?? 0
            byteCount += record.value?.count ?? 0
            record.offset = Offset(Int64(builder.recordCount))
            builder.append(record)
        }
        let bytes = try builder.finish(compressor: Compressor())
        return BufferSlice(IOBuffer(copying: bytes))
    }
}
