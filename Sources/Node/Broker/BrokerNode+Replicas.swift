internal import Base
internal import BrokerCore
internal import BrokerMetrics
internal import ClusterMetadata
public import ClusterRules
internal import RaftController
public import RecordFormat
internal import Settings

extension BrokerNode {
    /// Whether the cluster has created one of its own topics, and so has coordinators of that kind.
    public func hasTopic(_ topic: InternalTopic) -> Bool { metadataView()?.image.topics[topic.name] != nil }

    /// The online brokers that run dmq, by their IDs. Not from a lane.
    /// - Returns: nil if the node is stopping.
    public func brokersThatExamineHealth() -> [Int32]? {
        metadataView()?.image.brokers.sorted.filter {
            !$0.isFenced && $0.features[NodeAssembly.healthFeature] != nil
        }.map(\.id)
    }

    /// What decides whether this node has rejoined its cluster. Not from a lane.
    /// - Returns: nil if the node is stopping.
    public func readinessFacts() -> Readiness.Facts? {
        guard let view = metadataView() else { return nil }
        let (id, image) = (configuration.nodeID, view.image)
        let broker = image.brokers[id]
        var facts = Readiness.Facts(
            hasQuorum: view.hasQuorum,
            isFenced: configuration.roles.contains(.broker) && broker?.isActive != true)
        // The lanes are asked, because a controller of Kafka stores no reports.
        let repairs = Set(lanes.all.flatMap { lane in lane.logsBeingFilled.withLock { $0 } })
        for topic in image.topics.sortedByName {
            for (number, partition) in topic.partitions.enumerated() where partition.replicas.contains(id) {
                let place = TopicPartition(topic: topic.name, partition: Int32(number))
                facts.add(
                    place, hasLeader: partition.leader >= 0, isInSync: partition.inSyncReplicas.contains(id),
                    isAdding: partition.addingReplicas.contains(id),
                    hasDirectory: broker?.hasDirectory(of: partition) ?? true,
                    isRepairing: repairs.contains(place) && partition.replicas.count > 1)
            }
        }
        return facts
    }

    /// The partitions that lack a leader or replicas. Not from a lane.
    /// - Returns: nil if the node is stopping.
    public func replicaSurvey() -> ReplicaSurvey? {
        metadataView().map { ReplicaSurvey($0.image, settings: $0.settings) }
    }

    /// Counts the under-replicated partitions with a leader in each topic. Not from a lane.
    /// - Returns: nil if the node is stopping.
    public func underReplicatedCounts() -> NameDictionary<Int>? {
        guard let image = metadataView()?.image else { return nil }
        var counts: NameDictionary<Int> = [:]
        for topic in image.topics.all {
            counts[topic.name] = topic.partitions.count { partition in
                let health = partition.health(minimum: 1)
                return health.hasLeader && health.isUnderReplicated
            }
        }
        return counts
    }

    private struct MetadataView: Sendable {
        let image: MetadataImage
        let settings: SettingValues
        let hasQuorum: Bool
    }

    /// The image is a value, so the caller's thread walks the partitions and the lane does not.
    private func metadataView() -> MetadataView? {
        BlockingCall.wait { done in
            controller.perform { host in
                done(
                    host.map { host in
                        MetadataView(
                            image: host.image, settings: host.core.settings,
                            hasQuorum: host.controller.isOnlyVoter
                                || host.controller.leaderID != nil && host.feed.quorum.hasCaughtUp)
                    })
            }
        }
    }
}

extension ReplicaSurvey {
    init(_ image: MetadataImage, settings: SettingValues) {
        let brokers = image.brokers.sorted
        self.init(
            registered: Set(brokers.map(\.id)), online: Set(brokers.filter { !$0.isFenced }.map(\.id)))
        for topic in image.topics.visibleByName {
            let minimum = image.settings(of: topic, broker: settings)[
                TopicSettings.minimumInSyncReplicas]
            for (number, partition) in topic.partitions.enumerated() {
                count(partition.replicas)
                let place = TopicPartition(topic: topic.name, partition: Int32(number))
                addIncomplete(image.completeness(of: partition).incompleteReplicas, of: place)
                if partition.leader >= 0 {
                    addLed(
                        place, partition.health(minimum: minimum), replicas: partition.replicas,
                        inSync: partition.inSyncReplicas, adding: partition.addingReplicas)
                    continue
                }
                addLeaderless(
                    place, replicas: partition.replicas,
                    complete: partition.inSyncReplicas + partition.eligibleLeaders,
                    lastLeaders: partition.lastKnownLeaders,
                    failed: partition.replicas.filter {
                        image.brokers[$0]?.hasDirectory(of: partition) == false
                            && partition.directory(of: $0) != .lost
                    })
            }
        }
    }
}
