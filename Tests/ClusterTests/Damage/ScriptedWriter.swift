import Base
import ClusterMetadata
import KafkaProtocol
import NodeLinks
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

/// Writes the same records to partitions of a `ScriptedCluster`, and knows what consumers must get.
final class ScriptedWriter {
    struct Entry: Hashable {
        let offset: Offset
        let key: [UInt8]?
        let value: [UInt8]?
    }

    let cluster: ScriptedCluster
    /// The records outside of transactions, and those of committed ones.
    private(set) var committed: [Entry] = []
    private(set) var endOffset = Offset.zero
    private(set) var startOffsets: [TopicPartition: Offset] = [:]
    /// The first offset of each batch, by its timestamp.
    private(set) var times: [(timestamp: Timestamp, offset: Offset)] = []
    private let chosenPartitions: [TopicPartition]?
    private var pending: [Entry] = []
    private let producer: InitProducerIDResponse
    private var sequences = (plain: Int32(0), transactional: Int32(0))
    private var lastPlain: (bytes: [UInt8], offset: Offset)?
    private var roundCount = 0

    private static let transactionalID = "script"
    private static let plainProducerID: Int64 = 1 << 40
    private var site: ClusterSite { cluster.site }

    var partitions: [TopicPartition] { chosenPartitions ?? cluster.partitions }

    /// - Parameter partitions: nil for all. Only a cluster's newest writer can use transactions.
    init(_ cluster: ScriptedCluster, partitions: [TopicPartition]? = nil) throws {
        self.cluster = cluster
        chosenPartitions = partitions
        _ = try cluster.site.call(FindCoordinatorRequest(key: Self.transactionalID, keyType: 1), 3) {
            $0.body.errorCode == .none ? true : nil
        }
        let request = InitProducerIDRequest(
            transactionalID: Self.transactionalID, transactionTimeoutMilliseconds: 600_000)
        producer = try cluster.site.call(request, 4) { $0.body.errorCode == .none ? $0.body : nil }
    }

    /// Writes segments with several leader epochs, transactions, replaced keys and tombstones. Then waits
    /// until compacted logs have purged tombstones, and trims the others.
    func fill(roundCount: Int = 4) throws {
        for round in 0..<roundCount {
            if round == 1 { try cluster.stop(1) }
            try writeRound()
            try cluster.startAll()
            if round == 1 {
                try cluster.settle()
                // Only the second compaction of a tombstone purges it.
                try awaitCompaction { $0.compaction.firstDirtyOffset > .zero }
            }
            if round % 2 == 0 { cluster.takeImages() }
        }
        for (topic, numbers) in try partitions.filter({ try !isCompacted($0) }).byTopic {
            try trim(topic, numbers)
        }
        try awaitCompaction { $0.compaction.purgedEndOffset > .zero }
        try awaitCheckpoint()
    }

    private func awaitCompaction(until isDone: (PartitionLog) -> Bool) throws {
        let logs = try partitions.filter(isCompacted).flatMap { partition in
            try cluster.servers.map { try cluster.log(partition, on: $0.id) }
        }
        try cluster.wait("the logs are compacted") { logs.allSatisfy(isDone) }
    }

    func isCompacted(_ partition: TopicPartition) throws -> Bool {
        try cluster.log(partition, on: 3).configuration.cleanupPolicy.contains(.compact)
    }

    func awaitCheckpoint() throws {
        try cluster.settle()
        cluster.simulation.run(milliseconds: 1000)
    }

    private func trim(_ topic: String, _ numbers: [Int32]) throws {
        let start = Offset(2)
        let request = DeleteRecordsRequest(
            topics: [
                .init(name: topic, partitions: numbers.map { .init(partitionIndex: $0, offset: start) })
            ],
            timeoutMilliseconds: 1000)
        try call(request, 2)
        for number in numbers { startOffsets[TopicPartition(topic: topic, partition: number)] = start }
    }

    func writeRound() throws {
        roundCount += 1
        try write(["kept \(roundCount)"], isTransactional: true)
        try write(
            ["replaced", "deleted \(roundCount)", "plain \(roundCount)"],
            deleting: "deleted \(roundCount - 1)")
        try endTransaction(commits: true)
        try write(["replaced"], isTransactional: true)
        try endTransaction(commits: false)
    }

    func write(_ keys: [String], deleting deleted: String? = nil, isTransactional: Bool = false) throws {
        if isTransactional, pending.isEmpty { try beginTransaction() }
        var records: [(key: [UInt8]?, value: [UInt8]?)] = keys.map {
            (Array($0.utf8), Array("the value at \(endOffset + 1000)".utf8))
        }
        if let deleted { records.append((Array(deleted.utf8), nil)) }
        cluster.simulation.run(milliseconds: 2)
        let batch = TestBatches.batch(
            records, timestamp: site.client.now.rawValue,
            producerID: isTransactional ? producer.producerID.rawValue : Self.plainProducerID,
            producerEpoch: isTransactional ? producer.producerEpoch.rawValue : 0,
            sequence: isTransactional ? sequences.transactional : sequences.plain,
            isTransactional: isTransactional)
        times.append((site.client.now, endOffset))
        let bytes = [UInt8](copying: batch.bytes)
        try send(bytes, expecting: endOffset, isTransactional: isTransactional)
        let entries = records.enumerated().map {
            Entry(offset: endOffset + Int64($0), key: $1.key, value: $1.value)
        }
        if isTransactional {
            pending += entries
            sequences.transactional += Int32(records.count)
        } else {
            committed += entries
            sequences.plain += Int32(records.count)
            lastPlain = (bytes, endOffset)
        }
        endOffset = endOffset + Int64(records.count)
    }

    /// Sends a batch again. Only a leader with the right producer state knows that it has the batch.
    func repeatLastBatch() throws {
        if let lastPlain { try send(lastPlain.bytes, expecting: lastPlain.offset, isTransactional: false) }
    }

    private func send(_ bytes: [UInt8], expecting offset: Offset, isTransactional: Bool) throws {
        var (open, code) = (partitions, ErrorCode.none)
        try cluster.wait("\(open) take a batch: \(code)") {
            guard let leader = cluster.image(open[0])?.leader, leader > 0 else { return false }
            let request = ProduceRequest(
                transactionalID: isTransactional ? Self.transactionalID : nil, acks: -1,
                timeoutMilliseconds: 1000,
                topicData: open.byTopic.map { topic, numbers in
                    .init(
                        name: topic, partitionData: numbers.map { .init(index: $0, records: .inline(bytes)) })
                })
            for topic in try site.call(request, 9, of: leader, { $0.body.responses }) {
                for part in topic.partitionResponses {
                    code = part.errorCode
                    if code != .none { continue }
                    let partition = TopicPartition(topic: topic.name, partition: part.index)
                    if part.baseOffset != offset {
                        cluster.simulation.fail("\(partition) has put batch \(offset) at \(part.baseOffset)")
                    }
                    open.removeAll { $0 == partition }
                }
            }
            return open.isEmpty
        }
    }

    private func beginTransaction() throws {
        let request = AddPartitionsToTxnRequest(
            v3AndBelowTransactionalID: Self.transactionalID, v3AndBelowProducerID: producer.producerID,
            v3AndBelowProducerEpoch: producer.producerEpoch,
            v3AndBelowTopics: partitions.byTopic.map { .init(name: $0.topic, partitions: $0.numbers) }
        )
        try call(request, 3)
    }

    func endTransaction(commits: Bool) throws {
        let request = EndTxnRequest(
            transactionalID: Self.transactionalID, producerID: producer.producerID,
            producerEpoch: producer.producerEpoch, committed: commits)
        try call(request, 3)
        if commits { committed = (committed + pending).sorted { $0.offset < $1.offset } }
        pending = []
        endOffset = endOffset + 1
        try cluster.wait("the markers are written") {
            partitions.allSatisfy { cluster.logs($0).last?.logEndOffset == endOffset }
        }
        // A coordinator that is replaced before it has recorded the end writes the markers again.
        cluster.simulation.run(milliseconds: 40)
    }

    /// Asks the running nodes in turn until one answers without an error.
    private func call(_ request: some RequestMessage, _ version: Int16) throws {
        try cluster.wait("\(request) succeeds") {
            try cluster.servers.filter { $0.node != nil }.contains { server in
                try site.call(request, version, of: server.id) {
                    (($0.body as? any CodedResponse)?.errorCodes ?? []).allSatisfy { $0 == .none }
                }
            }
        }
    }

    /// An operator has given these offsets up.
    func forget(_ offsets: Range<Offset>) {
        committed.removeAll { offsets.contains($0.offset) }
        times.removeAll { offsets.contains($0.offset) }
    }
}

extension [TopicPartition] {
    var byTopic: [(topic: String, numbers: [Int32])] {
        Set(map(\.topic)).sorted().map { topic in (topic, filter { $0.topic == topic }.map(\.partition)) }
    }
}
