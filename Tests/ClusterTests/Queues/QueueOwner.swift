import Base
import KafkaProtocol
import RecordFormat

/// Sets a queue up and fills it. At the end it waits until the queue is empty, and reads the dead letters.
final class QueueOwner: SimulatedClient {
    private let history: QueueHistory
    private var deadLetters: [Record] = []

    var settings = [
        "share.auto.offset.reset": "earliest", "share.delivery.count.limit": "3",
        "errors.deadletterqueue.topic.name": QueueHistory.deadLetterTopic,
        "errors.deadletterqueue.copy.record.enable": "true", "dmq.share.key.order.enable": "true",
        "dmq.share.deliver.at.enable": "true",
        "dmq.share.retry.backoff.ms": "\(QueueHistory.backoffMilliseconds)",
    ]

    init(_ id: Int32, _ simulation: ClusterSimulation, _ history: QueueHistory) throws {
        self.history = history
        try super.init(id, simulation)
    }

    /// The settings come first, so that a broker which knows the topics knows them too.
    override func start() {
        let request = IncrementalAlterConfigsRequest(resources: [
            .init(
                resourceType: 32, resourceName: QueueHistory.group,
                configs: settings.map { .init(name: $0, value: $1) })
        ])
        ask(request, 1...1, of: anyNode) { [self] answer in
            if answer?.body.errorCodes == [.none] { createTopics() } else { later(20...80, start) }
        }
    }

    private func createTopics() {
        activity = "creates topics"
        let topics = [QueueHistory.topic, QueueHistory.deadLetterTopic].map {
            CreateTopicsRequest.CreatableTopic(
                name: $0, numPartitions: 1, replicationFactor: 3,
                configs: [.init(name: "errors.deadletterqueue.group.enable", value: "true")])
        }
        ask(CreateTopicsRequest(topics: topics, timeoutMilliseconds: 500), 5...5, of: anyNode) { [self] _ in
            history.isPrepared = topics.allSatisfy { simulation.metadata.topics[$0.name] != nil }
            later(20...80) { [self] in if history.isPrepared { write() } else { createTopics() } }
        }
    }

    private func leader(of topic: String) -> Int32 {
        max(1, simulation.metadata.topics[topic]?.partitions[0].leader ?? 1)
    }

    private func write() {
        if isEnding {
            // Otherwise records could wait for hours at a leader whose clock is behind.
            for server in simulation.servers {
                server.clock.errorMilliseconds = history.clockErrors.upperBound
            }
            return awaitEmptyQueue()
        }
        let keys = (0...random.next() % 3).map { _ in [UInt8(random.next() % 16)] }
        var builder = RecordBatchBuilder()
        for (index, key) in keys.enumerated() {
            let time = random.chance(1, in: 4) ? now.rawValue + Int64(random.next() % 500) : 0
            let header = RecordHeader(QueueHeader.deliverAt, Array("\(time)".utf8))
            builder.append(
                Record(offset: Offset(Int64(index)), timestamp: now, key: key, value: [7], headers: [header]))
        }
        guard let batch = try? builder.finish(compressor: Compressor()) else {
            return simulation.fail("no batch")
        }
        let request = ProduceRequest(
            acks: -1, timeoutMilliseconds: 400,
            topicData: [
                .init(name: QueueHistory.topic, partitionData: [.init(index: 0, records: .inline(batch))])
            ])
        ask(request, 9...9, of: leader(of: QueueHistory.topic)) { [self] answer in
            if let part = answer?.body.responses.first?.partitionResponses.first, part.errorCode == .none {
                for (offset, key) in zip(part.baseOffset.rawValue..., keys) { history.produced[offset] = key }
            }
            later(10...60, write)
        }
    }

    private func awaitEmptyQueue() {
        let request = DescribeShareGroupOffsetsRequest(groups: [
            .init(groupID: QueueHistory.group, topics: nil)
        ])
        ask(request, 1...1, of: leader(of: "__consumer_offsets")) { [self] answer in
            let position = answer?.body.groups.first?.topics.first?.partitions.first
            activity =
                "waits for \(String(describing: position.map { QueueFigures($0.unknownTaggedFields) }))"
            guard let position, position.lag == 0,
                position.startOffset.rawValue > history.produced.keys.max() ?? -1
            else { return later(50...100, awaitEmptyQueue) }
            readDeadLetters()
        }
    }

    private func readDeadLetters() {
        activity = "reads dead letters"
        let (topic, offset) = (QueueHistory.deadLetterTopic, Offset(Int64(deadLetters.count)))
        let request = FetchRequest(topics: [
            .init(topic: topic, partitions: [.init(fetchOffset: offset, partitionMaxBytes: 1 << 20)])
        ])
        let leader = leader(of: topic)
        ask(request, 12...12, of: leader) { [self] answer in
            if let answer, let part = answer.body.responses.first?.partitions.first, part.errorCode == .none {
                deadLetters += (try? Record.all(part.records, in: answer.frame.bytes)) ?? []
                // The high watermark of a new leader may be behind.
                let log = simulation.servers[Int(leader) - 1].node?.log(
                    of: TopicPartition(topic: topic, partition: 0))
                isFinished = offset == log?.logEndOffset
            }
            if isFinished { history.verify(deadLetters: deadLetters) } else { later(5...20, readDeadLetters) }
        }
    }
}
