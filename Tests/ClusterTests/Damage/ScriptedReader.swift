import Base
import KafkaProtocol
import NodeLinks
import RecordFormat
import SystemIO

@testable import LogStorage

/// Compares what replicas serve and store with what a `ScriptedWriter` has written.
struct ScriptedReader {
    /// What a consumer with `read_committed` has got from one replica.
    struct Reading {
        var position: Offset
        var entries: [ScriptedWriter.Entry] = []
        /// The error at which it has stopped.
        var code = ErrorCode.none
    }

    private let writer: ScriptedWriter
    /// Describes the damage to each partition, for the report of a failure.
    var labels: [TopicPartition: String] = [:]

    private var cluster: ScriptedCluster { writer.cluster }

    init(_ writer: ScriptedWriter) { self.writer = writer }

    private func fail(_ partition: TopicPartition, on id: Int32, _ text: String) {
        cluster.problems.append("\(partition) on b\(id) \(text) (\(labels[partition] ?? "-"))")
    }

    /// Reads each partition up to its end or its first error. All that arrives must be right and complete.
    @discardableResult
    func read(_ partitions: [TopicPartition], on id: Int32, from offset: Offset? = nil) throws
        -> [TopicPartition: Reading]
    {
        let start = { offset ?? writer.startOffsets[$0] ?? .zero }
        var readings = Dictionary(uniqueKeysWithValues: partitions.map { ($0, Reading(position: start($0))) })
        var open = partitions
        while !open.isEmpty {
            var request = FetchRequest(maxWaitMilliseconds: 100, minBytes: 1, isolationLevel: 1)
            for (topic, numbers) in open.byTopic {
                let asked = numbers.map { number in
                    let position =
                        readings[TopicPartition(topic: topic, partition: number)]?.position ?? .zero
                    return FetchRequest.FetchPartition(
                        partition: number, fetchOffset: position, partitionMaxBytes: 900)
                }
                request.topics.append(.init(topic: topic, partitions: asked))
            }
            let answer = try cluster.site.call(request, 12, of: id) { $0 }
            let before = open.map { readings[$0]?.position }
            var ended: Set<TopicPartition> = []
            for topic in answer.body.responses {
                for part in topic.partitions {
                    let partition = TopicPartition(topic: topic.topic, partition: part.partitionIndex)
                    guard var reading = readings[partition] else { continue }
                    do { try take(part, answer.frame.bytes, partition, &reading) } catch {
                        fail(partition, on: id, "sends damaged bytes: \(error)")
                        reading.code = .corruptMessage
                    }
                    if reading.code != .none || reading.position >= part.lastStableOffset {
                        ended.insert(partition)
                    }
                    readings[partition] = reading
                }
            }
            if ended.isEmpty, before == open.map({ readings[$0]?.position }) { break }
            open.removeAll(where: ended.contains)
        }
        for (partition, reading) in readings { try check(reading, from: start(partition), partition, on: id) }
        return readings
    }

    private func take(
        _ part: FetchResponse.PartitionData, _ frame: RawSpan, _ partition: TopicPartition,
        _ reading: inout Reading
    ) throws {
        reading.code = part.errorCode
        var filter = AbortedTransactions(part.abortedTransactions ?? [])
        var rest = part.records?.range ?? 0..<0
        let epochs = try cluster.log(partition, on: 3).leaderEpochs
        while !rest.isEmpty {
            let header = try RecordBatchHeader(parsing: frame.extracting(rest))
            let epoch = epochs.epoch(for: header.baseOffset) ?? header.partitionLeaderEpoch
            guard header.byteCount <= rest.count, header.partitionLeaderEpoch == epoch else {
                throw ClusterSite.Failure(
                    description: "batch \(header.baseOffset) has a wrong length or epoch")
            }
            let batch = frame.extracting(rest.prefix(header.byteCount))
            try RecordBatch.validate(batch, header: header)
            rest = rest.dropFirst(header.byteCount)
            if !filter.hides(header) {
                for record in try RecordBatch.records(of: batch, header: header, decompressor: Decompressor())
                where record.offset >= reading.position {
                    reading.entries.append(
                        .init(
                            offset: record.offset, key: record.key.map { Array($0) },
                            value: record.value.map { Array($0) }))
                }
            }
            reading.position = max(reading.position, header.nextOffset)
        }
    }

    private func check(_ reading: Reading, from start: Offset, _ partition: TopicPartition, on id: Int32)
        throws
    {
        var expected = writer.committed.filter { $0.offset >= start && $0.offset < reading.position }
        if try writer.isCompacted(partition) {
            // Compaction may remove a record that was replaced, and a tombstone with all that it deletes.
            let newest = Dictionary(writer.committed.map { ($0.key, $0.offset) }) { $1 }
            let (offsets, keys) = (Set(reading.entries.map(\.offset)), Set(reading.entries.map(\.key)))
            expected = expected.filter {
                offsets.contains($0.offset)
                    || newest[$0.key] == $0.offset && ($0.value != nil || keys.contains($0.key))
            }
        }
        if reading.entries != expected {
            fail(partition, on: id, "serves \(reading.entries.map(\.offset)) for \(expected.map(\.offset))")
        }
        if reading.code == .offsetOutOfRange, cluster.image(partition)?.leader == id {
            fail(partition, on: id, "denies that it should have \(reading.position)")
        }
    }

    /// Each replica serves all records, finds them by time, and has only valid batches in its files.
    func expectWhole() throws {
        try cluster.awaitReplicas()
        for server in cluster.servers {
            for (partition, reading) in try read(cluster.partitions, on: server.id) {
                if reading.position != writer.endOffset {
                    fail(partition, on: server.id, "ends at \(reading.position) with \(reading.code)")
                }
                let log = try cluster.log(partition, on: server.id)
                if log.logStartOffset != writer.startOffsets[partition] ?? .zero {
                    fail(partition, on: server.id, "starts at \(log.logStartOffset)")
                }
                // Compaction may have removed replaced records since they were read.
                let newest = Dictionary(reading.entries.map { ($0.key, $0.offset) }) { $1 }
                let served =
                    try writer.isCompacted(partition)
                    ? Set(newest.values) : Set(reading.entries.map(\.offset))
                for (timestamp, offset) in writer.times.prefix(30) where served.contains(offset) {
                    let found = try? log.search.offset(forTimestamp: timestamp, limit: .logEnd)?.offset
                    if found != offset {
                        fail(partition, on: server.id, "does not find \(offset) by its time")
                    }
                }
            }
            for file in cluster.files(on: server.id) where file.kind == .log {
                guard let partition = file.partition else { continue }
                let isActive = server.node?.log(of: partition)?.segments.active.baseOffset == file.baseOffset
                if file.batches(on: server.disk, isActive: isActive).isWhole { continue }
                fail(partition, on: server.id, "keeps damage in \(file.path)")
            }
        }
    }
}
