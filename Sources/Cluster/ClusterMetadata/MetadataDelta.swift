public import RecordFormat

/// Lists which parts of the cluster metadata changed between two offsets of the metadata log, so that
/// components need not search for the changes. The new values are in the `MetadataImage`.
public struct MetadataDelta: Equatable, Sendable {
    /// The changes to a topic that still exists.
    public struct TopicChange: Equatable, Sendable {
        /// Whether the topic was created within this delta.
        public internal(set) var isNew = false
        /// Whether the topic has more partitions than before.
        public internal(set) var hasGrown = false
        /// The indexes of the partitions that are new or changed.
        public internal(set) var partitions: Set<Int32> = []
    }

    /// A topic that was deleted within this delta.
    public struct DeletedTopic: Equatable, Sendable {
        public let name: String
        public let partitionCount: Int
    }

    /// The existing topics that are new, or have new or changed partitions.
    public private(set) var topics: [TopicID: TopicChange] = [:]
    /// The deleted topics. A new topic with the same name and another ID may be in `topics`.
    public private(set) var deletedTopics: [TopicID: DeletedTopic] = [:]
    /// The topics whose `GracePeriod` has begun or was called off. They are in `configurations` too.
    public private(set) var gracePeriods: Set<TopicID> = []
    public private(set) var configurations: Set<ConfigurationResource> = []
    public private(set) var clientQuotas: Set<ClientQuotaEntity> = []
    /// The IDs of the brokers that registered, unregistered or changed.
    public internal(set) var changedBrokers: Set<Int32> = []
    public internal(set) var changedFeatures: Set<String> = []
    public internal(set) var remoteLogs: Set<RemoteLogID> = []
    public internal(set) var changesProducerIDs = false
    public internal(set) var changesCredentials = false
    /// The users that have lost their last SCRAM credential. They may have a new one by now.
    package internal(set) var removedUsers: NameSet = []
    public internal(set) var changesAccessControl = false
    /// A topic whose stage has changed is in `configurations` too.
    public internal(set) var changesMirrors = false
    public internal(set) var changesBalancer = false
    public internal(set) var coordination = CoordinationDelta()

    public init() {}

    public var isEmpty: Bool { self == MetadataDelta() }

    mutating func noteCreated(_ topic: TopicID) { topics[topic] = TopicChange(isNew: true) }

    mutating func noteChanged(_ topic: TopicID, _ partition: Int32, isNew: Bool = false) {
        topics[topic, default: TopicChange()].partitions.insert(partition)
        if isNew { topics[topic]?.hasGrown = true }
    }

    mutating func noteDeleted(_ topic: TopicImage) {
        let change = topics.removeValue(forKey: topic.id)
        configurations.remove(.topic(topic.name))
        // A topic that was created and deleted within this delta is not reported at all.
        if change?.isNew ?? false { return }
        deletedTopics[topic.id] = DeletedTopic(
            name: topic.name, partitionCount: topic.partitions.count)
    }

    mutating func noteGracePeriod(of topic: TopicImage) {
        gracePeriods.insert(topic.id)
        noteConfiguration(.topic(topic.name))
    }

    mutating func noteConfiguration(_ resource: ConfigurationResource) { configurations.insert(resource) }

    mutating func noteQuota(_ entity: ClientQuotaEntity) { clientQuotas.insert(entity) }
}
