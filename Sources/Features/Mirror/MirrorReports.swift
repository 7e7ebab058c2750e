internal import Base
internal import ClusterMetadata
public import KafkaProtocol
internal import RecordFormat

/// What the brokers of the target report about one mirror.
public struct MirrorReports: Sendable {
    typealias Partition = MirrorProgressResponse.Partition

    private struct Key: Hashable {
        let topic: TopicID
        let partition: Int32
        let leaderEpoch: LeaderEpoch
    }

    private var partitions: [Key: (stage: MirrorStage?, report: Partition)] = [:]
    private(set) var supervisor: MirrorProgressResponse?
    /// By broker.
    private(set) var revisions: [Int32: Int64] = [:]
    /// The brokers whose release has no mirrors.
    public var outdatedBrokers: [Int32] = []

    public init() {}

    /// Adds the report of a broker.
    public mutating func add(_ response: MirrorProgressResponse, of broker: Int32) {
        revisions[broker] = response.revision
        if response.supervises { supervisor = response }
        for topic in response.topics {
            let stage = MirrorStage(rawValue: topic.stage)
            for report in topic.partitions {
                let key = Key(
                    topic: topic.topicID, partition: report.partitionIndex, leaderEpoch: report.leaderEpoch)
                partitions[key] = (stage, report)
            }
        }
    }

    /// The report of the partition's present leader.
    subscript(topic: MirrorView.Topic, number: Int32) -> Partition? { entry(topic, number)?.report }

    /// The same, if the leader acts on the topic's present stage and its replicas agree with it.
    func settled(_ topic: MirrorView.Topic, _ number: Int32) -> Partition? {
        guard let entry = entry(topic, number), entry.stage == topic.stage, entry.report.isReplicated else {
            return nil
        }
        return entry.report
    }

    private func entry(_ topic: MirrorView.Topic, _ number: Int32) -> (
        stage: MirrorStage?, report: Partition
    )? {
        guard topic.numbers.contains(number) else { return nil }
        let epoch = topic.image.partitions[Int(number)].leaderEpoch
        return partitions[Key(topic: topic.image.id, partition: number, leaderEpoch: epoch)]
    }
}
