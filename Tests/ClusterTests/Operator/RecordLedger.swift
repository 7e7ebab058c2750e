import Base
import ClusterMetadata
import KafkaProtocol
import NodeLinks
import RecordFormat
import SimulationKit
import SystemIO

@testable import BrokerCore

/// Keeps writing to all partitions with `acks=all`, and knows which acknowledged records are still owed. The
/// key of a record is its number.
final class RecordLedger {
    struct Entry {
        let number: Int
        let partition: TopicPartition
        let offset: Int64
        /// A command has named a loss in the partition. It covers the record if the next reading lacks it.
        var mayBeLost = false
        /// The command that has removed its last copy without naming it as a loss.
        var remover: String?
    }

    private let client: SimulatedClient
    /// In the order of their acknowledgements.
    private(set) var owed: [Entry] = []
    private(set) var nextNumber = 0
    private var acknowledgedCounts: [TopicPartition: Int] = [:]
    private var busyNodes: Set<Int32> = []

    /// The topics, with their options for `dmq topic create`.
    static let topics: KeyValuePairs<String, String> = [
        "events": "-p 2 -r 3 -c dmq.delete.grace.ms=3600000",
        "ledger": "-p 4 -r 1 -c min.insync.replicas=1 -c dmq.delete.grace.ms=3600000",
        "orders": "-p 1 -r 2 -c min.insync.replicas=1",
    ]
    static let topicNames = topics.map(\.key)
    /// Follows the name of a topic in the name of a restored copy, which the operator soon deletes.
    static let copySuffix = "-copy"
    /// The records are older than the default retention, so only the nodes' settings keep them.
    private static let ageMilliseconds: Int64 = 60 * 86_400_000

    private var simulation: ClusterSimulation { client.simulation }

    init(_ client: SimulatedClient) { self.client = client }

    // MARK: Writing

    func keepWriting() {
        write()
        let pause = UInt64.random(in: 200...800, using: &client.random)
        simulation.schedule(after: pause * FaultPlanner.millisecond) { [self] in keepWriting() }
    }

    /// Offers a record to each node that takes itself for a leader, as a client with its metadata would.
    private func write() {
        for server in simulation.servers where !busyNodes.contains(server.id) {
            guard let node = server.node, node.isServing, let image = node.host?.image else { continue }
            var request = ProduceRequest(acks: -1, timeoutMilliseconds: 400, topicData: [])
            var numbers: [TopicPartition: Int] = [:]
            for name in Self.topicNames {
                guard let partitions = image.topics[name]?.partitions else { continue }
                let led = partitions.indices.filter { partitions[$0].leader == server.id }.map { Int32($0) }
                if led.isEmpty { continue }
                request.topicData.append(.init(name: name, partitionData: []))
                for index in led {
                    numbers[TopicPartition(topic: name, partition: index)] = nextNumber
                    let batch = TestBatches.batch(
                        [(key: Array("\(nextNumber)".utf8), value: [])],
                        timestamp: client.now.rawValue - Self.ageMilliseconds)
                    request.topicData[request.topicData.count - 1].partitionData.append(
                        .init(index: index, records: .inline([UInt8](copying: batch.bytes))))
                    nextNumber += 1
                }
            }
            if !numbers.isEmpty { send(request, numbers, to: server.id) }
        }
    }

    private func send(_ request: ProduceRequest, _ numbers: [TopicPartition: Int], to id: Int32) {
        busyNodes.insert(id)
        client.process.run { [self] in
            client.ask(request, 9...9, of: id) { [self] answer in
                busyNodes.remove(id)
                for topic in answer?.body.responses ?? [] {
                    for part in topic.partitionResponses where part.errorCode == .none {
                        let partition = TopicPartition(topic: topic.name, partition: part.index)
                        guard let number = numbers[partition] else { continue }
                        owed.append(
                            Entry(number: number, partition: partition, offset: part.baseOffset.rawValue))
                        acknowledgedCounts[partition, default: 0] += 1
                    }
                }
            }
        }
    }

    /// - Returns: the partitions that acknowledge no record within three seconds.
    func refusing(among partitions: [TopicPartition]) -> [TopicPartition] {
        var (open, before) = (partitions, acknowledgedCounts)
        for _ in 0..<30 where !open.isEmpty {
            write()
            simulation.run(milliseconds: 100) { busyNodes.isEmpty }
            open.removeAll { acknowledgedCounts[$0] != before[$0] }
            if !open.isEmpty { simulation.run(milliseconds: 100) }
        }
        return open
    }

    // MARK: What is owed

    /// These records are no longer owed.
    func release(where isNamed: (Entry) -> Bool) { owed.removeAll(where: isNamed) }

    func change(_ body: (inout Entry) -> Void) { for index in owed.indices { body(&owed[index]) } }

    /// Compares a whole reading of a topic with the records that were owed when it began.
    /// - Returns: the missing records whose loss no command has named.
    func compare(_ found: Set<Int>, of topic: String, expected: Set<Int>) -> [Entry] {
        func isDue(_ entry: Entry) -> Bool {
            entry.partition.topic == topic && expected.contains(entry.number)
        }
        change { if isDue($0), found.contains($0.number) { ($0.mayBeLost, $0.remover) = (false, nil) } }
        release { isDue($0) && $0.mayBeLost && $0.remover == nil }
        return owed.filter { isDue($0) && !found.contains($0.number) }
    }

    /// The numbers of the records in these files of some machines.
    static func stored(on servers: [SimulatedServer], includesJournals: Bool) -> Set<Int> {
        var numbers: Set<Int> = []
        for disk in servers.map(\.disk) {
            for path in disk.allPaths
            where !["/__", "-delete/", copySuffix].contains(where: { path.contains($0) }) {
                let isSegment = path.hasSuffix(".log") || path.hasSuffix(".log.aside")
                guard isSegment || includesJournals && path.contains("journal") else { continue }
                for entry in FoundBatch.all(in: disk.writtenBytes(path)).flatMap(\.entries) {
                    if let number = Int(String(decoding: entry.key ?? [], as: UTF8.self)) {
                        numbers.insert(number)
                    }
                }
            }
        }
        return numbers
    }
}

extension [RecordLedger.Entry] {
    /// For the report of a failure.
    var summary: String {
        let parts = Dictionary(grouping: self) { "\($0.partition)" }.sorted { $0.key < $1.key }
        return parts.map { "\($0.key) at \($0.value.map(\.offset))" }.joined(separator: ", ")
    }
}
