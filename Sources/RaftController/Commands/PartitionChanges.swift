internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat

/// Changes of all partitions that a broker or a setting has to do with.
enum PartitionChanges {
    /// The records of all partitions that change, in a fixed order. Takes time in proportion to the number of
    /// partitions.
    ///
    /// - Parameters:
    ///   - topics: nil: all.
    ///   - change: says what happens to a partition; called for those that `applies` holds for.
    static func find(
        _ image: MetadataImage, _ policy: CommandPolicy, in topics: [TopicImage]? = nil,
        where applies: (PartitionImage) -> Bool, _ change: (inout PartitionTransition) -> Void
    ) -> [MetadataRecord] {
        let rules = ReplicationRules(image, policy)
        var records: [MetadataRecord] = []
        for topic in topics ?? image.topics.all.sorted(by: { $0.id < $1.id }) {
            var own: ReplicationRules.Topic?
            for (number, partition) in topic.partitions.enumerated() where applies(partition) {
                let known = own ?? rules[topic.name]
                own = known
                var transition = PartitionTransition(partition, topic.id, Int32(number), known, image)
                change(&transition)
                if let record = transition.record() { records.append(.partitionChange(record)) }
            }
        }
        return records
    }

    /// What a broker takes with it that goes: its leaderships, and its places among the in-sync replicas.
    ///
    /// - Parameters:
    ///   - keepsLeader: partitions that no other broker can lead stay as they are.
    ///   - isGone: whether its replica of a partition goes; by default all do.
    static func removing(
        _ brokerID: Int32, _ image: MetadataImage, _ policy: CommandPolicy, keepsLeader: Bool = false,
        where isGone: (PartitionImage) -> Bool = { _ in true }
    ) -> [MetadataRecord] {
        find(image, policy) { partition in
            (partition.inSyncReplicas.contains(brokerID) || partition.leader == brokerID) && isGone(partition)
        } _: { transition in
            transition.inSyncReplicas.removeAll { $0 == brokerID }
            transition.departing = brokerID
            transition.keepsLeader = keepsLeader
        }
    }

    /// What changed settings bring about at once: another `min.insync.replicas` ends what is known about
    /// eligible leaders, and `unclean.leader.election.enable` brings partitions without a leader online.
    static func following(
        _ settings: [MetadataRecord], _ image: MetadataImage, _ policy: CommandPolicy
    ) -> [MetadataRecord] {
        let affected = topics(affectedBy: ReplicationRules.names, in: settings, image)
        if affected.isEmpty { return [] }
        let withNewMinimum = topics(affectedBy: [ReplicationRules.minimumSetting], in: settings, image)
        return find(image.applying(settings), policy, in: affected.sorted().compactMap { image.topics[$0] }) {
            $0.leader == PartitionImage.noLeader || !$0.eligibleLeaders.isEmpty
        } _: { transition in
            // Without a leader nothing is committed, and only the eligible replicas can end the outage.
            transition.forgetsEligibleLeaders =
                transition.partition.leader != PartitionImage.noLeader
                && withNewMinimum.contains(transition.topicID)
        }
    }

    private static func topics(
        affectedBy names: [String], in settings: [MetadataRecord], _ image: MetadataImage
    ) -> Set<TopicID> {
        var ids: Set<TopicID> = []
        for case .configuration(let record) in settings where names.contains(record.name) {
            guard record.resourceType == ConfigurationResourceType.topic.rawValue else {
                return Set(image.topics.all.map(\.id))
            }
            if let id = image.topics.id(named: record.resourceName) { ids.insert(id) }
        }
        return ids
    }
}

extension MetadataImage {
    /// The image after records that the controller has decided.
    func applying(_ records: [MetadataRecord]) -> MetadataImage {
        var after = self
        for record in records {
            do {
                try after.apply(record)
            } catch {
                invariantFailed("a decided record does not fit the image: \(error)")
            }
        }
        return after
    }
}
