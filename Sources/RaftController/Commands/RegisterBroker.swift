internal import Base
public import ClusterMetadata
internal import KafkaProtocol
public import RecordFormat

/// Looks up the registration of the broker that a request refers to.
enum RegisteredBroker {
    /// Returns the registered broker `id`.
    /// - Parameter epoch: the expected broker epoch; nil matches any.
    /// - Throws: if the broker is not registered, or has another epoch.
    static func find(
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
    /// The broker's online log directories.
    public var directories: [DirectoryID]
    /// Whether the broker runs in the controller's process, and so is unfenced without a heartbeat.
    public var isAlive: Bool
    /// Whether the broker's last process shut down cleanly, so that it has lost no records.
    public var wasShutDownCleanly: Bool
    /// The broker epoch of the clean shutdown, as stored in the log directories (KIP-966); nil if not
    /// reported. An outdated epoch shows that the directories are an old copy or have missed a run of the
    /// broker.
    public var previousEpoch: Int64?
    /// After an unclean shutdown, the broker epoch of that run, if the log directories still have all records
    /// that it synced; nil if unknown.
    public var syncedEpoch: Int64?
    /// The latest epoch of this broker that the registering process knows, or -1. Older releases send nil.
    public var knownEpoch: Int64?

    public init(
        brokerID: Int32, incarnationID: UniqueID, endpoints: [NodeEndpoint],
        features: [String: ClosedRange<Int16>] = ClusterFeature.supported, rack: String? = nil,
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

    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Registration> {
        guard brokerID >= 0 else {
            throw CommandRefusal(.invalidRequest, "a broker's node ID is 0 or more, not \(brokerID)")
        }
        try checkFeatures(image)
        let known = image.brokers[brokerID]
        if let known {
            // The same process retries because the response was lost: return its existing epoch.
            if known.incarnationID == incarnationID { return Decision(Registration(epoch: known.epoch)) }
            // Log directories are locked, so a shared directory proves that the old process has ended.
            let isSameNode = isAlive || !Set(known.directories).isDisjoint(with: directories)
            if !known.isFenced, !known.isInControlledShutdown, !isSameNode {
                throw CommandRefusal(
                    .duplicateBrokerRegistration,
                    "another broker \(brokerID) is active; give each broker a node.id of its own")
            }
            // Refuse a delayed request of an ended process: it would fence its successor and report an
            // outdated state of the logs. A live process retries once its metadata have caught up.
            if let knownEpoch, knownEpoch < known.epoch {
                throw CommandRefusal(
                    .staleBrokerEpoch,
                    "broker \(brokerID) has epoch \(known.epoch), the request knows of epoch \(knownEpoch)")
            }
        }
        let changes = partitionChanges(known, image, context)
        let epoch = context.nextOffset.rawValue + Int64(changes.count)
        var record = RegisterBrokerRecord(
            brokerID: brokerID, incarnationID: incarnationID, brokerEpoch: epoch,
            endPoints: endpoints.map {
                RegisterBrokerRecord.BrokerEndpoint(
                    name: $0.name, host: $0.host, port: $0.port, securityProtocol: $0.securityProtocol)
            },
            features: recordedFeatures(known, image).sorted { $0.key < $1.key }.map {
                RegisterBrokerRecord.BrokerFeature(
                    name: $0.key, minSupportedVersion: $0.value.lowerBound,
                    maxSupportedVersion: $0.value.upperBound)
            },
            rack: rack, fenced: !isAlive, logDirs: image.metadataVersion.hasDirectories ? directories : [])
        if let known, !isAlive {
            record.unknownTaggedFields = [LastUnfencedEpochField.make(known.lastUnfencedEpoch)]
        }
        return context.decision(Registration(epoch: epoch), changes, last: .registerBroker(record))
    }

    /// Refuses a broker that does not support the cluster's finalized feature levels.
    private func checkFeatures(_ image: MetadataImage) throws(CommandRefusal) {
        for feature in ClusterFeature.allCases {
            let level = image.level(of: feature)
            // A release that does not know eligible leader replicas would commit records too early (KIP-966).
            let isNeeded = feature == .eligibleLeaderReplicasVersion && level > 0
            guard let supported = features[feature.rawValue] ?? (isNeeded ? 0...0 : nil),
                !supported.contains(level)
            else { continue }
            throw CommandRefusal(
                .unsupportedVersion,
                "broker \(brokerID) supports \(feature.rawValue) \(supported.lowerBound) to "
                    + "\(supported.upperBound), the cluster is at \(level); run a release that fits")
        }
        if BrokerImage.isWithoutReplication(features), image.brokers.count > 0, image.copiesPartitions {
            throw CommandRefusal(
                .unsupportedVersion,
                "broker \(brokerID) runs a release without replication, and partitions of this cluster may "
                    + "have several replicas; run a later release")
        }
    }

    /// The features to store in the registration. A broker that was upgraded from a release without
    /// replication stays registered as such while it may still be downgraded
    /// (`MetadataImage.copiesPartitions`).
    private func recordedFeatures(
        _ known: BrokerImage?, _ image: MetadataImage
    ) -> [String: ClosedRange<Int16>] {
        guard let known, BrokerImage.isWithoutReplication(known.features), !image.requiresReplication else {
            return features
        }
        return features.filter { $0.key != ClusterFeature.eligibleLeaderReplicasVersion.rawValue }
    }

    /// The partition changes for a restarted broker. It loses its leaderships and leaves the in-sync replicas
    /// until it has caught up. If it may have lost records, it is no eligible leader either (KIP-966). Kafka
    /// assumes that after every unclean shutdown; here a replica stays eligible if it acknowledged only
    /// synced records.
    ///
    /// A broker in the controller's process is active at once and keeps its leaderships. It keeps the leader
    /// epoch after a clean shutdown. Otherwise it gets a new one, so that records at reused offsets can be
    /// told apart from the lost ones.
    private func partitionChanges(
        _ known: BrokerImage?, _ image: MetadataImage, _ context: DecisionContext
    ) -> [MetadataRecord] {
        let id = brokerID
        // An older epoch may count too: a process can end before it learns the epoch of its registration.
        func isLastRun(_ epoch: Int64?) -> Bool {
            guard let known, let epoch else { return false }
            return known.hasAcknowledgedNothing(after: epoch)
        }
        let isClean = wasShutDownCleanly && isLastRun(previousEpoch ?? known?.epoch)
        let hasSynced = isLastRun(syncedEpoch)
        // If all of the broker's directories were replaced, replicas with an unknown directory are lost too.
        let isEmpty = known.map { !$0.directories.isEmpty && $0.directories.allSatisfy(isMissing) } ?? false
        return PartitionChanges.find(image, context.policy) {
            $0.replicas.contains(id)
        } _: { transition in
            let directory = transition.partition.directory(of: id) ?? .unassigned
            // A replica whose directory is missing can lead again once the broker reports it in another one.
            let isHere = isAlive && !isMissing(directory)
            if isHere { transition.arriving = id } else { transition.departing = id }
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
