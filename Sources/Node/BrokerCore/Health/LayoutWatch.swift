internal import Base
internal import ClusterMetadata
package import ClusterRules
internal import RaftController
internal import RecordFormat
internal import Settings

/// Gives advice about what the metadata show of a cluster that works: layouts that survive no failure, and
/// restrictions that were probably not meant to last.
package final class LayoutWatch: NodeWatch {
    private unowned let broker: BrokerLane

    /// Bounds the response. Further partitions are named when these are corrected.
    private static let partitionLimit = 1_000

    package init(_ broker: BrokerLane) { self.broker = broker }

    package var findings: [Finding] {
        guard broker.reportsForCluster else { return [] }
        let image = broker.core.metadata
        let brokers = image.brokers.sorted
        let voters = broker.controller.host?.controller.voterIDs ?? []
        var racks: [Int32: String] = [:]
        for one in brokers { racks[one.id] = one.rack }
        return [
            Finding.ofSingleVoter(voterCount: voters.count, brokerCount: brokers.count),
            Finding.ofRacks(racks, voters: voters),
            Finding.ofNeededReplicas(partitionsThatNeedAllReplicas(image)),
            image.openBrokers.isEmpty ? Finding.ofCordons : nil,
            Finding.ofTinyQuotas(image.clientQuotas.all.flatMap { $0.value.map { ($0.key, $0.value) } }),
            Finding.ofIdleThrottles(idleThrottles(image)),
        ].compactMap(\.self)
    }

    /// A single replica was chosen knowingly, but few expect two replicas to be less available than one.
    private func partitionsThatNeedAllReplicas(_ image: MetadataImage) -> [TopicPartition] {
        let setting = TopicSettings.minimumInSyncReplicas
        let usual = TopicSettingValues(broker: broker.core.settings, own: [:], replicationFactor: 2)[setting]
        let topics = image.topics.all.filter { topic in
            guard let count = topic.partitions.first?.replicationFactor, count > 1,
                count <= usual || image.configurations[.topic(topic.name)][setting.name] != nil
            else { return false }
            return count <= image.settings(of: topic, broker: broker.core.settings)[setting]
        }
        return partitions(of: topics, image)
    }

    /// The partitions of throttled topics of which no replica moves.
    private func idleThrottles(_ image: MetadataImage) -> [TopicPartition] {
        func has(_ suffix: String, _ resource: ConfigurationResource) -> Bool {
            ["leader", "follower"].contains {
                image.configurations[resource]["\($0).replication.throttled.\(suffix)"]?.isEmpty == false
            }
        }
        let resources = image.configurations.resources
        guard resources.contains(where: { $0.type == .broker && has("rate", $0) }) else { return [] }
        let throttled = resources.filter { $0.type == .topic && has("replicas", $0) }
        let idle = throttled.compactMap { image.topics[$0.name] }.filter { topic in
            topic.partitions.allSatisfy { $0.addingReplicas.isEmpty && $0.removingReplicas.isEmpty }
        }
        return partitions(of: idle, image)
    }

    private func partitions(of topics: [TopicImage], _ image: MetadataImage) -> [TopicPartition] {
        var found: [TopicPartition] = []
        for topic in topics.sorted(by: { $0.name < $1.name }) where image.topics.gracePeriods[topic.id] == nil
        {
            for number in topic.partitions.indices.prefix(Self.partitionLimit - found.count) {
                found.append(TopicPartition(topic: topic.name, partition: Int32(number)))
            }
        }
        return found
    }
}
