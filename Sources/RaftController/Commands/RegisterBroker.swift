internal import Base
public import ClusterMetadata
internal import KafkaProtocol
public import RecordFormat

/// The broker that a request comes from or is about.
enum RegisteredBroker {
    /// - Parameter epoch: nil: any.
    /// - Throws: when the broker is not registered, or has another epoch.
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
    /// What a registered broker is given.
    public struct Registration: Hashable, Sendable {
        /// To be sent along with all that the broker asks for.
        public let epoch: Int64

        public init(epoch: Int64) { self.epoch = epoch }
    }

    public var brokerID: Int32
    /// Drawn at each start of the broker's process.
    public var incarnationID: UniqueID
    public var endpoints: [NodeEndpoint]
    public var features: [String: ClosedRange<Int16>]
    public var rack: String?
    /// Its log directories that work.
    public var directories: [DirectoryID]
    /// The broker runs in the controller's process, so that it is active without a heartbeat.
    public var isAlive: Bool
    /// The broker has all records that it had when its process ended.
    public var wasShutDownCleanly: Bool
    /// The epoch in which it was shut down cleanly, as its log directories say: an older one shows that they
    /// are a copy, or have missed a life of the broker (KIP-966). Nil: not told.
    public var previousEpoch: Int64?
    /// The epoch in which the broker's process ended, though not cleanly, if all records are there that it
    /// had synced. Nil: not known.
    public var syncedEpoch: Int64?
    /// The latest epoch of this broker that the process knows of, or -1. Nil: not told, as by older releases.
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
            // Asked again, because the answer was lost.
            if known.incarnationID == incarnationID { return Decision(Registration(epoch: known.epoch)) }
            // Log directories are locked: the process that had these has ended. One with others may go on.
            let isSameNode = isAlive || !Set(known.directories).isDisjoint(with: directories)
            if !known.isFenced, !known.isInControlledShutdown, !isSameNode {
                throw CommandRefusal(
                    .duplicateBrokerRegistration,
                    "another broker \(brokerID) is active; give each broker a node.id of its own")
            }
            // The request may be a late one of a process that has ended. It would fence its successor and
            // describe the logs as they were before. A live process asks again when it has the metadata.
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

    /// Refuses a broker that does not support what the cluster has agreed on.
    private func checkFeatures(_ image: MetadataImage) throws(CommandRefusal) {
        for feature in ClusterFeature.allCases {
            let level = image.level(of: feature)
            // A release that does not name the feature would commit records too early (KIP-966).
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

    /// An upgraded broker is registered as one without replication while it may go back to that release
    /// (`MetadataImage.copiesPartitions`).
    private func recordedFeatures(
        _ known: BrokerImage?, _ image: MetadataImage
    ) -> [String: ClosedRange<Int16>] {
        guard let known, BrokerImage.isWithoutReplication(known.features), !image.requiresReplication else {
            return features
        }
        return features.filter { $0.key != ClusterFeature.eligibleLeaderReplicasVersion.rawValue }
    }

    /// A new process leads and is in sync with nothing until it has caught up, and where its last records may
    /// be missing it is no eligible leader either (KIP-966). Kafka assumes that of each broker that did not
    /// stop cleanly. Here a replica has all that it acknowledged, where only synced records are.
    ///
    /// A broker that is active at once, as part of the controller's process, goes on with what it led: in the
    /// same epoch if it has lost nothing, else in a new one, as offsets that are given again must not look
    /// like those that were lost.
    private func partitionChanges(
        _ known: BrokerImage?, _ image: MetadataImage, _ context: DecisionContext
    ) -> [MetadataRecord] {
        let id = brokerID
        // Not always the epoch that is registered: a process may end before it learns of its registration.
        func isLastRun(_ epoch: Int64?) -> Bool {
            guard let known, let epoch else { return false }
            return known.hasAcknowledgedNothing(after: epoch)
        }
        let isClean = wasShutDownCleanly && isLastRun(previousEpoch ?? known?.epoch)
        let hasSynced = isLastRun(syncedEpoch)
        // None of the disks is what it was, so that replicas in unknown directories are gone too.
        let isEmpty = known.map { !$0.directories.isEmpty && $0.directories.allSatisfy(isMissing) } ?? false
        return PartitionChanges.find(image, context.policy) {
            $0.replicas.contains(id)
        } _: { transition in
            let directory = transition.partition.directory(of: id) ?? .unassigned
            // A replica whose directory is missing leads again once the broker has found it elsewhere.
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
