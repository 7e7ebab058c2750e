import Base
import ClusterMetadata
import KafkaProtocol
import LogStorage
import RecordFormat
import SimulationKit
import SystemIO

/// Creates a compacted topic whose tombstones expire at once, writes new keys and deletes older ones.
/// `ReplicaChecker` judges by the logs, so a lost or repeated request does not matter.
final class KeyWriter: SimulatedClient {
    enum Topic: String {
        /// Its replicas are checked.
        case state
        /// Is deleted and created again.
        case scratch

        var partition: TopicPartition { TopicPartition(topic: rawValue, partition: 0) }
    }

    let topic: Topic
    /// The keys from `oldestKey` up to `nextKey` have a value.
    private var oldestKey = 0
    private var nextKey = 0

    init(_ id: Int32, _ simulation: ClusterSimulation, _ topic: Topic) throws {
        self.topic = topic
        try super.init(id, simulation)
    }

    override func start() {
        isFinished = isEnding
        if isEnding { return }
        guard let leader = simulation.metadata.topics[topic.rawValue]?.partitions.first?.leader else {
            return createTopic()
        }
        if leader > 0 { write(to: leader) } else { later(20...60) { [self] in start() } }
    }

    private func createTopic() {
        activity = "creates \(topic)"
        // Many small segments give a round of compaction many steps.
        let settings = [
            ("cleanup.policy", "compact"), ("delete.retention.ms", "20"), ("segment.ms", "60"),
            ("segment.bytes", topic == .scratch ? "1024" : "16384"),
        ]
        let request = CreateTopicsRequest(
            topics: [
                .init(
                    name: topic.rawValue, numPartitions: 1, replicationFactor: 3,
                    configs: settings.map { .init(name: $0.0, value: $0.1) })
            ], timeoutMilliseconds: 500)
        ask(request, 5...5, of: anyNode) { [self] _ in later(10...60) { [self] in start() } }
    }

    private func write(to leader: Int32) {
        activity = "writes to \(topic)"
        let value = [UInt8](repeating: 7, count: topic == .scratch ? 300 : 8)
        var records: [(key: [UInt8]?, value: [UInt8]?)] = [(Array("\(nextKey)".utf8), value)]
        nextKey += 1
        if nextKey - oldestKey > 8 {
            records.append((Array("\(oldestKey)".utf8), nil))
            oldestKey += 1
        }
        let batch = TestBatches.batch(records, timestamp: now.rawValue)
        let request = ProduceRequest(
            transactionalID: nil, acks: -1, timeoutMilliseconds: 400,
            topicData: [
                .init(
                    name: topic.rawValue,
                    partitionData: [.init(index: 0, records: .inline([UInt8](copying: batch.bytes)))])
            ])
        ask(request, 9...12, of: leader) { [self] _ in later(5...30) { [self] in start() } }
    }

    /// Deletes the topic if a node compacts it now or soon.
    func deleteTopic(attempts: Int = 10) {
        process.run { [self] in
            let isCompacted = simulation.servers.contains {
                $0.node?.log(of: topic.partition)?.compaction.isRunning == true
            }
            guard isCompacted else {
                if attempts > 0 {
                    simulation.schedule(after: 10_000_000) { [self] in deleteTopic(attempts: attempts - 1) }
                }
                return
            }
            simulation.trace.note("\(topic) is deleted")
            ask(
                DeleteTopicsRequest(topicNames: [topic.rawValue], timeoutMilliseconds: 500), 4...5,
                of: anyNode
            ) { _ in }
        }
    }
}
