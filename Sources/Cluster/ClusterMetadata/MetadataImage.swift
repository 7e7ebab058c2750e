internal import Base
internal import KafkaProtocol
public import RecordFormat

/// The reason why a record cannot be applied to the metadata image: the log is damaged, or was written by
/// incompatible software.
public enum MetadataImageError: Error, Hashable, Sendable, CustomStringConvertible {
    case topicExists(String, TopicID)
    case unknownTopic(TopicID)
    case unknownTopicName(String)
    case unknownPartition(TopicID, Int32)
    case unknownBroker(Int32)
    case staleBrokerEpoch(Int32, found: Int64, expected: Int64)
    case unsupportedMetadataVersion(Int16)
    case sessionExists(String)
    case unknownSession(String)
    /// A record about sessions, leases or keys cannot be read.
    case malformedCoordination(String)

    public var description: String {
        switch self {
        case .topicExists(let name, let id): "topic \(name) (\(id)) is created twice"
        case .unknownTopic(let id): "a record refers to a topic \(id) that does not exist"
        case .unknownTopicName(let name): "a record refers to a topic \(name) that does not exist"
        case .unknownPartition(let id, let number):
            "a record refers to partition \(number) of topic \(id), which does not exist or does not "
                + "follow the topic's last one"
        case .unknownBroker(let id): "a record refers to broker \(id), which is not registered"
        case .staleBrokerEpoch(let id, let found, let expected):
            "a record refers to epoch \(found) of broker \(id), which has epoch \(expected)"
        case .unsupportedMetadataVersion(let level):
            "metadata.version \(level) is not supported, only \(MetadataVersion.oldest) to "
                + "\(MetadataVersion.newest); upgrade this node to a release that supports it"
        case .sessionExists(let id): "session \(id) is created twice"
        case .unknownSession(let id): "a record is bound to session \(id), which does not exist"
        case .malformedCoordination(let name):
            "a record about \"\(name)\" is no session, lease or key as this release knows them; if a newer "
                + "release wrote it, run that release"
        }
    }
}

/// The cluster's metadata: the result of applying the records of the metadata log in order.
public struct MetadataImage: Equatable, Sendable {
    public private(set) var topics = TopicsImage()
    public private(set) var brokers = BrokersImage()
    public private(set) var configurations = ConfigurationsImage()
    public private(set) var clientQuotas = ClientQuotasImage()
    public private(set) var credentials = CredentialsImage()
    public private(set) var accessControl = AccessControlImage()
    public private(set) var remoteLogs = RemoteLogsImage()
    /// The sessions, leases and keys of the coordination service for applications.
    public private(set) var coordination = CoordinationImage()
    public private(set) var mirrors = MirrorsImage()
    public private(set) var balancer = BalancerImage()
    /// The level of each enabled feature, including `metadata.version`.
    public private(set) var features: [String: Int16] = [:]
    /// Whether consumers read in their rack unless `replica.selector.class` is set. Only the first record of
    /// a cluster says so, which leaves upgraded clusters as they were.
    public private(set) var hasRackReads = false
    /// When the cluster was founded, since 1970; nil for clusters of Kafka and of earlier releases.
    public private(set) var foundingMilliseconds: Int64?
    /// The first producer ID that has not been allocated to any broker.
    public private(set) var nextProducerID = ProducerID(0)
    private(set) var controllers: [Int32: RegisterControllerRecord] = [:]
    private var producerIDs: ProducerIDsRecord?

    public init() {}

    /// The cluster's `metadata.version`. If no record has set it, the default is that of Kafka 3.9.
    public var metadataVersion: MetadataVersion {
        features[MetadataVersion.featureName].map { MetadataVersion($0) } ?? .standard
    }

    /// Whether this cluster was run by Kafka before dmq took it over. Either of two signs shows that. The
    /// metadata has a controller registration, which Kafka sends since 3.7 and dmq never sends. Or the
    /// metadata version is older than any with which dmq creates a cluster.
    public var isAdoptedFromKafka: Bool { !controllers.isEmpty || metadataVersion < .standard }

    /// Whether a controller has registered with this node ID.
    public func hasController(_ id: Int32) -> Bool { controllers[id] != nil }

    /// Whether no record has been applied.
    public var isEmpty: Bool { self == MetadataImage() }

    /// Applies a record to the image in place.
    public mutating func apply(_ record: MetadataRecord) throws(MetadataImageError) {
        // For the most frequent records, a delta would cost more than the change.
        switch record {
        case .partition(let record): _ = try topics.set(record)
        case .partitionChange(let record): try topics.change(record)
        default:
            var delta = MetadataDelta()
            try apply(record, noting: &delta)
        }
    }

    /// Applies a record to the image in place, and adds its changes to `delta`. After an error the image is
    /// unchanged.
    public mutating func apply(
        _ record: MetadataRecord, noting delta: inout MetadataDelta
    ) throws(MetadataImageError) {
        switch record {
        case .topic, .partition, .partitionChange, .removeTopic, .clearEligibleLeaders:
            try applyToTopics(record, &delta)
        case .registerBroker, .unregisterBroker, .fenceBroker, .unfenceBroker, .brokerRegistrationChange:
            try applyToBrokers(record, &delta)
        case .configuration(let record) where record.resourceType == RemoteLogsImage.resourceType:
            if let id = remoteLogs.apply(record) { delta.remoteLogs.insert(id) }
        case .configuration(let record) where record.resourceType == CoordinationRecord.resourceType:
            try coordination.apply(try CoordinationRecord(record), noting: &delta.coordination)
        case .configuration(let record) where record.resourceType == MirrorsImage.resourceType:
            if let id = mirrors.apply(record), let topic = topics[id] {
                delta.noteConfiguration(.topic(topic.name))
            }
            delta.changesMirrors = true
        case .configuration(let record) where record.resourceType == BalancerImage.resourceType:
            balancer.apply(record)
            delta.changesBalancer = true
        case .configuration(let record) where record.resourceType == GracePeriod.resourceType:
            if let topic = topics.setGracePeriod(record) { delta.noteGracePeriod(of: topic) }
        case .configuration(let record):
            if let resource = configurations.set(record) { delta.noteConfiguration(resource) }
        case .clientQuota(let record): delta.noteQuota(clientQuotas.set(record))
        case .featureLevel(let record): try apply(record, &delta)
        case .producerIDs(let record):
            producerIDs = record
            nextProducerID = record.nextProducerID
            delta.changesProducerIDs = true
        case .accessControlEntry(let record):
            accessControl.set(record)
            delta.changesAccessControl = true
        case .removeAccessControlEntry(let record):
            accessControl.remove(record.id)
            delta.changesAccessControl = true
        case .delegationToken, .removeDelegationToken, .userScramCredential, .removeUserScramCredential:
            applyToCredentials(record)
            delta.changesCredentials = true
            if case .removeUserScramCredential(let removal) = record, !credentials.hasUser(removal.name) {
                delta.removedUsers.insert(removal.name)
            }
        case .registerController(let record): controllers[record.controllerID] = record
        case .unregisterController(let record): controllers[record.controllerID] = nil
        case .noOperation, .zooKeeperMigration, .beginTransaction, .endTransaction, .abortTransaction: break
        }
    }

    private mutating func applyToTopics(
        _ record: MetadataRecord, _ delta: inout MetadataDelta
    ) throws(MetadataImageError) {
        switch record {
        case .topic(let record):
            try topics.add(record)
            delta.noteCreated(record.topicID)
        case .partition(let record):
            let isNew = try topics.set(record)
            delta.noteChanged(record.topicID, record.partitionID, isNew: isNew)
        case .partitionChange(let record):
            try topics.change(record)
            delta.noteChanged(record.topicID, record.partitionID)
        case .removeTopic(let record):
            let topic = try topics.remove(record.topicID)
            mirrors.remove(topic.id)
            configurations.remove(.topic(topic.name))
            remoteLogs.removeFolder(of: topic.id)
            delta.noteDeleted(topic)
        case .clearEligibleLeaders(let record):
            try topics.clearEligibleLeaders(record) { delta.noteChanged($0, $1) }
        default: invariantFailed("\(record.type) is not about topics")
        }
    }

    private mutating func applyToBrokers(
        _ record: MetadataRecord, _ delta: inout MetadataDelta
    ) throws(MetadataImageError) {
        switch record {
        case .registerBroker(let record):
            brokers.set(record)
            delta.changedBrokers.insert(record.brokerID)
        case .unregisterBroker(let record):
            try brokers.remove(record.brokerID, epoch: record.brokerEpoch)
            delta.changedBrokers.insert(record.brokerID)
        case .fenceBroker(let record):
            try brokers.setFenced(true, record.id, epoch: record.epoch)
            delta.changedBrokers.insert(record.id)
        case .unfenceBroker(let record):
            try brokers.setFenced(false, record.id, epoch: record.epoch)
            delta.changedBrokers.insert(record.id)
        case .brokerRegistrationChange(let record):
            try brokers.change(record)
            delta.changedBrokers.insert(record.brokerID)
        default: invariantFailed("\(record.type) is not about brokers")
        }
    }

    private mutating func apply(
        _ record: FeatureLevelRecord, _ delta: inout MetadataDelta
    ) throws(MetadataImageError) {
        if record.name == MetadataVersion.featureName,
            !MetadataVersion.supported.contains(MetadataVersion(record.featureLevel))
        {
            throw .unsupportedMetadataVersion(record.featureLevel)
        }
        features[record.name] = record.featureLevel == 0 ? nil : record.featureLevel
        if RackReadsField.isPresent(in: record.unknownTaggedFields) { hasRackReads = true }
        if let time = FoundingTimeField.read(record.unknownTaggedFields), time > 0 {
            foundingMilliseconds = time
        }
        delta.changedFeatures.insert(record.name)
    }

    private mutating func applyToCredentials(_ record: MetadataRecord) {
        switch record {
        case .delegationToken(let record): credentials.delegationTokens[record.tokenID] = record
        case .removeDelegationToken(let record): credentials.delegationTokens[record.tokenID] = nil
        case .userScramCredential(let record): credentials.set(record)
        case .removeUserScramCredential(let record): credentials.remove(record)
        default: invariantFailed("\(record.type) is not about credentials")
        }
    }

    // MARK: Conversion to records

    /// Produces the records that recreate this image from an empty one, in a deterministic order. `body` is
    /// called several times, for example once for each topic, so that the records need not all be in memory
    /// at once.
    public func forEachRecordGroup<Failure: Error>(
        _ body: ([MetadataRecord]) throws(Failure) -> Void
    ) throws(Failure) {
        let version = metadataVersion
        var records: [MetadataRecord] = []
        // Write metadata.version first, because it determines how the other records are read.
        let names = features.sorted {
            ($0.key == MetadataVersion.featureName ? "" : $0.key)
                < ($1.key == MetadataVersion.featureName ? "" : $1.key)
        }
        for (name, level) in names {
            records.append(
                .feature(name, level: level, hasRackReads: hasRackReads, founded: foundingMilliseconds))
        }
        records += brokers.sorted.map { .registerBroker($0.record(version)) }
        records += controllers.values.sorted { $0.controllerID < $1.controllerID }
            .map { .registerController($0) }
        try body(records)
        for topic in topics.all.sorted(by: { $0.id < $1.id }) {
            records = [.topic(TopicRecord(name: topic.name, topicID: topic.id))]
            for (number, partition) in topic.partitions.enumerated() {
                records.append(
                    .partition(partition.record(topicID: topic.id, partition: Int32(number), version)))
            }
            try body(records)
        }
        records = []
        configurations.appendRecords(to: &records)
        clientQuotas.appendRecords(to: &records)
        if let producerIDs { records.append(.producerIDs(producerIDs)) }
        credentials.appendRecords(to: &records)
        accessControl.appendRecords(to: &records)
        remoteLogs.appendRecords(to: &records)
        coordination.appendRecords(to: &records)
        mirrors.appendRecords(to: &records)
        records += topics.deleted.map { GracePeriod.record($0.period, of: $0.topic.id) }
        records += balancer.records(since: BalancerImage())
        try body(records)
    }

    /// All records that recreate this image from an empty one.
    public func records() -> [MetadataRecord] {
        var all: [MetadataRecord] = []
        forEachRecordGroup { all += $0 }
        return all
    }
}
