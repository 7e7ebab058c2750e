internal import Base
public import ClusterMetadata
public import ClusterRules
internal import KafkaProtocol
public import RecordFormat

/// Looks up the registration of the broker that a request refers to.
public enum RegisteredBroker {
    /// Returns the registered broker `id`.
    /// - Parameter epoch: the expected broker epoch; nil matches any.
    /// - Throws: if the broker is not registered, or has another epoch.
    public static func find(
        _ id: Int32, epoch: Int64?, _ image: MetadataImage
    ) throws(CommandRefusal) -> BrokerImage {
        guard let broker = image.brokers[id] else {
            throw CommandRefusal(.brokerIDNotRegistered, "broker \(id) is not registered")
        }
        if let epoch, broker.epoch != epoch {
            throw CommandRefusal(
                .staleBrokerEpoch,
                "broker \(id) has epoch \(broker.epoch), the request is of epoch \(epoch)")
        }
        return broker
    }
}

/// Registers a broker, at each start of its process.
public struct RegisterBroker: ControllerCommand {
    /// The result of a successful registration.
    public struct Registration: Hashable, Sendable {
        /// The broker epoch, which the broker must send with all later requests to the controller.
        public let epoch: Int64

        public init(epoch: Int64) { self.epoch = epoch }
    }

    public var brokerID: Int32
    /// A random ID that is new at each start of the broker's process.
    public var incarnationID: UniqueID
    public var endpoints: [NodeEndpoint]
    public var features: [String: ClosedRange<Int16>]
    public var rack: String?
    /// When the cluster of the broker's own metadata was founded; nil if it has none, or does not say.
    public var origin: ClusterOrigin?
    /// The broker's online log directories.
    public var directories: [DirectoryID]
    /// Whether the broker runs in the controller's process, and so is unfenced without a heartbeat.
    public var isAlive: Bool
    /// Whether such a broker waits for a heartbeat all the same.
    private var staysFenced = false
    private var isActiveAtOnce: Bool { isAlive && !staysFenced }
    /// Whether the broker's last process shut down cleanly, so that it has lost no records.
    public var wasShutDownCleanly: Bool
    /// The epoch that the broker had when it last shut down cleanly, read from its log directories (KIP-966);
    /// nil if not reported. If the broker has been active with a later epoch, these directories are outdated,
    /// for example restored from a backup.
    public var previousEpoch: Int64?
    /// The epoch that the broker had when it crashed. By sending it, the broker states that its log
    /// directories still have every record that it had synced. Nil if it cannot state that.
    public var syncedEpoch: Int64?
    /// The latest epoch of this broker in the metadata that the registering process has seen; -1 if it has
    /// seen none. The controller uses it to detect delayed requests. Nil if the request does not name it.
    public var knownEpoch: Int64?

    public init(
        brokerID: Int32, incarnationID: UniqueID, endpoints: [NodeEndpoint],
        features: [String: ClosedRange<Int16>] = RegisterBroker.ownFeatures, rack: String? = nil,
        directories: [DirectoryID], isAlive: Bool, wasShutDownCleanly: Bool
    ) {
        self.brokerID = brokerID
        self.incarnationID = incarnationID
        self.endpoints = endpoints
        self.features = features
        self.rack = rack
        self.directories = directories
        self.isAlive = isAlive
        self.wasShutDownCleanly = wasShutDownCleanly
    }

    /// The registration of the only voter's broker, which precedes the recovery of its logs. If it shares a
    /// partition with another broker, it stays fenced until it has reported what its replicas lack.
    func beforeRecovery(in image: MetadataImage) -> RegisterBroker {
        var command = self
        command.staysFenced = image.topics.all.contains { topic in
            topic.partitions.contains { partition in
                partition.replicas.contains(brokerID)
                    && partition.replicas.contains { $0 != brokerID && image.brokers[$0] != nil }
            }
        }
        return command
    }

    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Registration> {
        guard brokerID >= 0 else {
            throw CommandRefusal(.invalidRequest, "a broker's node ID is 0 or more, not \(brokerID)")
        }
        if origin?.contradicts(context.origin) == true {
            throw CommandRefusal(
                .inconsistentClusterID, "broker \(brokerID) has the data of another cluster with the same ID")
        }
        try checkFeatures(image)
        let known = image.brokers[brokerID]
        if let known {
            // The same process retries because the response was lost: return its existing epoch.
            if known.incarnationID == incarnationID { return Decision(Registration(epoch: known.epoch)) }
            // A running broker locks its log directories. So if the new process has a directory of the
            // registered one, the registered process must have ended.
            let isSameNode = isAlive || !Set(known.directories).isDisjoint(with: directories)
            if !known.isFenced, !known.isInControlledShutdown, !isSameNode {
                throw CommandRefusal(
                    .duplicateBrokerRegistration,
                    "another broker \(brokerID) is active; give each broker a node.id of its own")
            }
            // The sender does not know the broker's latest registration, so this may be a delayed request
            // from a process that has since ended. Accepting it would fence the process that runs now, and
            // use outdated facts about its logs. A sender that is alive retries with newer metadata.
            if let knownEpoch, knownEpoch < known.epoch {
                throw CommandRefusal(
                    .staleBrokerEpoch,
                    "broker \(brokerID) has epoch \(known.epoch), the request knows of epoch \(knownEpoch)")
            }
        }
        let features = try featuresToStore(image, context.policy.rules)
        var changes = partitionChanges(known, image, context)
        let epoch = context.nextOffset.rawValue + Int64(changes.count + image.topics.gracePeriods.count)
        changes += UndeleteTopics.records(registering: features, epoch: epoch, image)
        var record = RegisterBrokerRecord(
            brokerID: brokerID, incarnationID: incarnationID, brokerEpoch: epoch,
            endPoints: endpoints.map {
                RegisterBrokerRecord.BrokerEndpoint(
                    name: $0.name, host: $0.host, port: $0.port, securityProtocol: $0.securityProtocol)
            },
            features: features.sorted { $0.key < $1.key }.map {
                RegisterBrokerRecord.BrokerFeature(
                    name: $0.key, minSupportedVersion: $0.value.lowerBound,
                    maxSupportedVersion: $0.value.upperBound)
            },
            rack: rack, fenced: !isActiveAtOnce,
            logDirs: image.metadataVersion.hasDirectories ? directories : [])
        if let known, !isActiveAtOnce {
            let trace = known.runsKafka && !known.isStarting ? .markerOnly : known.runTrace
            record.unknownTaggedFields = [LastUnfencedEpochField.make(known.lastUnfencedEpoch)] + trace.fields
        }
        return context.decision(Registration(epoch: epoch), changes, last: .registerBroker(record))
    }

    /// Features also carry the settings that brokers compare, so `rules` may refuse them, or add to them.
    private func featuresToStore(
        _ image: MetadataImage, _ rules: ConfigurationRules
    ) throws(CommandRefusal) -> [String: ClosedRange<Int16>] {
        if let obstacle = rules.obstacleToBroker(brokerID, features, image) {
            throw CommandRefusal(.invalidRegistration, obstacle)
        }
        return rules.registeredFeatures(features, image.brokers[brokerID])
    }

    /// Refuses a broker that does not support the cluster's finalized feature levels.
    private func checkFeatures(_ image: MetadataImage) throws(CommandRefusal) {
        for feature in ClusterFeature.allCases {
            let level = image.level(of: feature)
            // If eligible leader replicas (KIP-966) are enabled, the broker must list that feature. A broker
            // without it would commit records while too few replicas are in sync.
            let isNeeded = feature == .eligibleLeaderReplicasVersion && level > 0
            guard let supported = features[feature.rawValue] ?? (isNeeded ? 0...0 : nil),
                !supported.contains(level)
            else { continue }
            throw CommandRefusal(
                .unsupportedVersion,
                "broker \(brokerID) supports \(feature.rawValue) \(supported.lowerBound) to "
                    + "\(supported.upperBound), the cluster is at \(level); run a release that fits")
        }
    }

    /// Returns the partition changes for a broker that has restarted. The broker loses its leaderships, and
    /// leaves the in-sync replicas until it has caught up. If it may have lost committed records, it also
    /// leaves the eligible leader replicas (KIP-966). Kafka assumes such a loss after every unclean shutdown.
    /// dmq does not if the broker acknowledged only records that it had synced.
    ///
    /// A broker that runs in the controller's process is active at once and keeps its leaderships. After an
    /// unclean shutdown its partitions get a new leader epoch. New records may reuse the offsets of lost
    /// ones, and the epoch tells them apart.
    private func partitionChanges(
        _ known: BrokerImage?, _ image: MetadataImage, _ context: DecisionContext
    ) -> [MetadataRecord] {
        let id = brokerID
        // Whether log directories from broker epoch `epoch` are up to date. Later epochs in which the broker
        // stayed fenced do not matter: a process can register and then end before it learns its epoch.
        func isLastRun(_ epoch: Int64?) -> Bool {
            guard let known, let epoch else { return false }
            return known.hasAcknowledgedNothing(after: epoch)
        }
        let isClean = wasShutDownCleanly && isLastRun(previousEpoch ?? known?.epoch)
        // Kafka's leaders count what a follower has fetched, whether or not it is synced. And the new
        // process does not know the settings of the one that has crashed.
        let hasSynced =
            isLastRun(syncedEpoch) && image.kafkaBrokers.isEmpty
            && known?.features[BrokerImage.pageCacheFeature] == nil
        // Whether all of the broker's earlier log directories are gone. If so, a replica has lost its log
        // even if the metadata do not say in which directory it was.
        let isEmpty = known.map { !$0.directories.isEmpty && $0.directories.allSatisfy(isMissing) } ?? false
        return PartitionChanges.find(image, context.policy, context.scan) {
            $0.replicas.contains(id)
        } _: { transition in
            let directory = transition.partition.directory(of: id) ?? .unassigned
            // A replica cannot lead while its log directory is missing. It can again after the broker has
            // reported another directory for it.
            let isHere = isActiveAtOnce && !isMissing(directory)
            if isHere { transition.arriving = id } else { transition.departing = id }
            if !isActiveAtOnce { transition.starting = id }
            if !isHere || !isClean { transition.inSyncReplicas.removeAll { $0 == id } }
            if !isClean { transition.loss = hasSynced ? .unsyncedRecords(id) : .lastRecords(id) }
            if isEmpty, directory.isUnspecified { transition.loss = .log(id) }
            transition.startsEpoch = isHere && !isClean && transition.partition.leader == id
        }
    }

    private func isMissing(_ directory: DirectoryID) -> Bool {
        !directory.isUnspecified && !directories.isEmpty && !directories.contains(directory)
    }
}
