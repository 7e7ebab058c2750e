internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat

/// What one lane knows about a mirror.
private struct MirrorSample: Sendable {
    let name: String
    let report: MirrorProgressResponse
    /// In the order of the report.
    let topicNames: [String]

    static func all(of lane: BrokerLane) -> [MirrorSample] {
        let metadata = lane.core.metadata
        return metadata.mirrors.sorted.map { mirror in
            let report = lane.service(MirrorService.self).report(mirror.name)
            return MirrorSample(
                name: mirror.name, report: report,
                topicNames: report.topics.map { metadata.topics[$0.topicID]?.name ?? "" })
        }
    }
}

/// Mirrors. Each node has samples for the partitions that it leads.
struct MirrorMetrics: ServiceMetrics {
    private struct MirroredTopicSample {
        let labels: [MetricLabel]
        var partitions: [MirrorProgressResponse.Partition] = []

        var isLagKnown: Bool { partitions.allSatisfy { $0.sourceEndOffset >= .zero } }

        var lagRecords: Int {
            partitions.reduce(0) { $0.addingSaturated(Int(max($1.sourceEndOffset - $1.highWatermark, 0))) }
        }
    }

    private let samples: [MirrorSample]

    /// Nil while the node stops.
    init?(of node: BrokerLanes) {
        guard let byLane = node.gatherAndWait(MirrorSample.all) else { return nil }
        samples = Array(byLane.joined())
    }

    func write(to writer: inout some MetricWriter) {
        var byName: NameDictionary<MirroredTopicSample> = [:]
        for sample in samples {
            for (name, topic) in zip(sample.topicNames, sample.report.topics) {
                let labels: [MetricLabel] = [("mirror", sample.name), ("topic", name)]
                byName[name, default: .init(labels: labels)].partitions += topic.partitions
            }
        }
        let topics = byName.sorted { $0.key < $1.key }.map(\.value)
        writer.write(
            "dmq_mirror_lag_records", .gauge, "offsets that the copy lacked when the source last answered",
            topics.filter(\.isLagKnown), \.labels, { $0.lagRecords })
        writer.begin(
            MetricFamily(
                "dmq_mirror_lag_seconds", .gauge,
                "time since the slowest partition had all records of the source"))
        for topic in topics {
            writer.sample(topic.labels, Double(topic.partitions.map(\.lagMilliseconds).max() ?? 0) / 1000)
        }
        writer.write(
            "dmq_mirror_stopped_partitions", .gauge, "partitions whose source has diverged or was recreated",
            topics, \.labels,
            { topic in topic.partitions.count { $0.state == MirrorPartitionState.stopped.rawValue } })
        writer.begin(
            MetricFamily(
                "dmq_mirror_group_lag_seconds", .gauge,
                "time since the offsets of groups were compared, on the supervising node"))
        for sample in samples where sample.report.groupLagMilliseconds >= 0 {
            writer.sample([("mirror", sample.name)], Double(sample.report.groupLagMilliseconds) / 1000)
        }
    }
}
