import Base
import ClusterMetadata
import KafkaProtocol
import Queues
import RecordFormat

@testable import Broker
@testable import BrokerCore

/// Writes numbered tasks to a topic, and works through them in a share group with default settings. It knows
/// tasks by their numbers, because the operator's actions give their offsets to others.
///
/// An acknowledged task must stay in the log unless the operator has given it up. A task in the log must
/// reach the worker.
final class TaskLedger {
    private(set) var partitionCount: Int32 = 2
    private let hasQueue: Bool
    private let settings: [String: String]
    private var lastNumber = 0
    /// The partitions of the tasks that must stay, by number.
    private var promised: [Int: Int32] = [:]
    private var delivered: Set<Int> = []
    private var trimmed: Set<Int> = []

    private static let (group, member) = ("helpers", "helper")

    init(_ features: [ShippedCluster.Feature], isTiered: Bool) {
        hasQueue = features.contains(.queues)
        let policy = features.contains(.compaction) ? "compact,delete" : "delete"
        // The brokers of a run with compaction keep tombstones for milliseconds, which no mirror can follow.
        settings =
            isTiered
            ? ["remote.storage.enable": "true"]
            : ["cleanup.policy": policy, "delete.retention.ms": "86400000"]
    }

    // MARK: The topic

    func begin(at site: ClusterSite) throws {
        try create(at: site)
        if hasQueue {
            // A new group begins where the log ends at its first fetch.
            try site.repeating("the group begins") {
                try poll(at: site)
                let request = DescribeShareGroupOffsetsRequest(groups: [
                    .init(groupID: Self.group, topics: nil)
                ])
                let found = try site.call(request, 1) { $0.body.groups.first { $0.errorCode == .none } }
                return found.topics.flatMap(\.partitions).count { $0.startOffset >= .zero } == partitionCount
            }
        }
        try write(at: site)
    }

    func create(at site: ClusterSite) throws {
        let configs = settings.sorted { $0.key < $1.key }
        let topic = CreateTopicsRequest.CreatableTopic(
            name: site.topic, numPartitions: partitionCount, replicationFactor: 3,
            configs: configs.map { .init(name: $0, value: $1) })
        try site.insist(
            CreateTopicsRequest(topics: [topic], timeoutMilliseconds: 1000), 5, or: .topicAlreadyExists)
    }

    func addPartition(at site: ClusterSite) throws {
        partitionCount += 1
        let request = CreatePartitionsRequest(
            topics: [.init(name: site.topic, count: partitionCount, assignments: nil)],
            timeoutMilliseconds: 1000)
        try site.insist(request, 2, or: .invalidPartitions)
    }

    /// The tasks so far may be lost; nil stands for all partitions.
    func giveUp(_ partition: Int32?) { promised = promised.filter { $0.value != partition ?? $0.value } }

    /// The operator deletes all tasks of partition 0 but the last.
    func noteTrim() {
        trimmed.formUnion(promised.filter { $0.value == 0 }.keys.sorted().dropLast())
        giveUp(0)
    }

    /// The new leader of partition 0 may have missed a trim too. The queue does not go back for those tasks.
    func noteUncleanElection() {
        delivered.formUnion(trimmed)
        giveUp(0)
    }

    // MARK: Tasks

    /// Writes a batch to each partition. Compaction removes its last record, which is no task.
    func write(at site: ClusterSite) throws {
        for partition in 0..<partitionCount {
            let numbers = Array(lastNumber + 1...lastNumber + 3)
            lastNumber += numbers.count
            var builder = RecordBatchBuilder()
            for (index, number) in (numbers + [0]).enumerated() {
                builder.append(
                    Record(
                        offset: Offset(Int64(index)), timestamp: site.client.now,
                        key: Array("\(number)".utf8), value: [1]))
            }
            let batch = try builder.finish(compressor: Compressor())
            // With the topic's name, a broker that is behind could append to a deleted topic.
            let request = ProduceRequest(
                acks: -1, timeoutMilliseconds: 1500,
                topicData: [
                    .init(
                        topicID: try site.topicImage().id,
                        partitionData: [.init(index: partition, records: .inline(batch))])
                ])
            try site.insist(request, 13)
            for number in numbers { promised[number] = partition }
        }
    }

    private static func numbers(_ records: [Record]) -> [Int] {
        records.compactMap { Int(String(decoding: $0.key ?? [], as: UTF8.self)) }.filter { $0 > 0 }
    }

    /// Works until it has had these tasks, or else all that must stay.
    func work(at site: ClusterSite, until due: Set<Int>? = nil) throws {
        guard hasQueue else { return }
        let due = due ?? Set(promised.keys)
        try site.repeating("the worker gets the tasks \(due.subtracting(delivered).sorted())") {
            try poll(at: site)
            return due.isSubset(of: delivered)
        }
    }

    private func poll(at site: ClusterSite) throws {
        try site.insist(FindCoordinatorRequest(key: Self.group), 3)
        let join = ShareGroupHeartbeatRequest(
            groupID: Self.group, memberID: Self.member, memberEpoch: 0, subscribedTopicNames: [site.topic])
        for topic in try site.call(join, 1, { $0.body.assignment?.topicPartitions }) {
            for partition in topic.partitions where topic.topicID == site.image?.topics.id(named: site.topic)
            {
                var acknowledgements: [ShareFetchRequest.AcknowledgementBatch] = []
                repeat {
                    acknowledgements = try fetch(
                        topic.topicID,
                        .init(partitionIndex: partition, acknowledgementBatches: acknowledgements), at: site)
                } while !acknowledgements.isEmpty
            }
        }
    }

    /// - Returns: the acceptance of what it has got.
    private func fetch(_ topic: TopicID, _ partition: ShareFetchRequest.FetchPartition, at site: ClusterSite)
        throws
        -> [ShareFetchRequest.AcknowledgementBatch]
    {
        let request = ShareFetchRequest(
            groupID: Self.group, memberID: Self.member, shareSessionEpoch: ShareSessions.sessionlessEpoch,
            maxWaitMilliseconds: 20, maxBytes: 1 << 20, maxRecords: 100,
            topics: [.init(topicID: topic, partitions: [partition])])
        return try site.call(request, 2) { [self] answer in
            guard let part = answer.body.responses.first?.partitions.first,
                part.errorCode != .notLeaderOrFollower,
                let records = try? Record.all(part.records, in: answer.frame.bytes)
            else { return nil }
            return part.acquiredRecords.map { run in
                delivered.formUnion(
                    Self.numbers(records.filter { (run.firstOffset...run.lastOffset).contains($0.offset) }))
                return .init(
                    firstOffset: run.firstOffset, lastOffset: run.lastOffset,
                    acknowledgeTypes: [AcknowledgeType.accept.rawValue])
            }
        }
    }

    func leave(at site: ClusterSite) throws {
        guard hasQueue else { return }
        try site.insist(
            ShareGroupHeartbeatRequest(groupID: Self.group, memberID: Self.member, memberEpoch: -1), 1,
            or: .unknownMemberID)
    }

    func check(at site: ClusterSite) throws {
        var found: Set<Int> = []
        for partition in 0..<partitionCount { found.formUnion(Self.numbers(try site.records(partition))) }
        let lost = Set(promised.keys).subtracting(found).sorted()
        guard lost.isEmpty else { throw ClusterSite.Failure(description: "the tasks \(lost) are lost") }
        try work(at: site, until: found)
    }
}
