public import ClusterMetadata
internal import KafkaProtocol
public import RecordFormat

/// A broker's report of the log directory that holds each replica (KIP-858). Each assignment succeeds or
/// fails independently.
public struct AssignReplicas: ControllerCommand {
    /// The log directory of one of the broker's replicas.
    public struct Assignment: Hashable, Sendable {
        public var topicID: TopicID
        public var partition: Int32
        public var directory: DirectoryID

        public init(topicID: TopicID, partition: Int32, directory: DirectoryID) {
            self.topicID = topicID
            self.partition = partition
            self.directory = directory
        }
    }

    public var brokerID: Int32
    public var brokerEpoch: Int64
    public var assignments: [Assignment]

    public init(brokerID: Int32, brokerEpoch: Int64, _ assignments: [Assignment]) {
        self.brokerID = brokerID
        self.brokerEpoch = brokerEpoch
        self.assignments = assignments
    }

    private struct Place: Hashable {
        let topicID: TopicID
        let partition: Int32
    }

    /// The outcomes are in the order of the assignments: nil for success, else the error.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<[CommandRefusal?]> {
        let broker = try RegisteredBroker.find(brokerID, epoch: brokerEpoch, image)
        guard image.metadataVersion.hasDirectories else {
            throw CommandRefusal(
                .unsupportedVersion,
                "metadata.version \(image.metadataVersion) has no directory assignments; "
                    + "raise it to \(MetadataVersion.standard)")
        }
        try context.checkCount(assignments.count)
        let rules = ReplicationRules(image, context.policy)
        var records: [MetadataRecord] = []
        var outcomes: [CommandRefusal?] = []
        var named: Set<Place> = []
        for assignment in assignments {
            do throws(CommandRefusal) {
                let place = Place(topicID: assignment.topicID, partition: assignment.partition)
                guard named.insert(place).inserted else {
                    throw CommandRefusal(.invalidRequest, "the partition is named more than once")
                }
                if let record = try record(assignment, broker, image, rules) {
                    records.append(.partitionChange(record))
                }
                outcomes.append(nil)
            } catch {
                outcomes.append(error)
            }
        }
        return Decision(outcomes, records: records, isAtomic: false)
    }

    private func record(
        _ assignment: Assignment, _ broker: BrokerImage, _ image: MetadataImage, _ rules: ReplicationRules
    ) throws(CommandRefusal) -> PartitionChangeRecord? {
        guard let topic = image.topics[assignment.topicID] else {
            throw CommandRefusal(.unknownTopicID, "there is no topic with the ID \(assignment.topicID)")
        }
        guard let partition = image.topics[assignment.topicID, assignment.partition] else {
            throw CommandRefusal(
                .unknownTopicOrPartition,
                "topic \(assignment.topicID) has no partition \(assignment.partition)")
        }
        guard let directory = partition.directory(of: brokerID) else {
            throw CommandRefusal(
                .notLeaderOrFollower,
                "broker \(brokerID) has no replica of it, but \(partition.replicas) have")
        }
        if directory == assignment.directory { return nil }
        var transition = PartitionTransition(
            partition, assignment.topicID, assignment.partition, rules[topic.name], image)
        transition.newDirectory = (brokerID, assignment.directory)
        let isOnline =
            assignment.directory.isUnspecified || broker.directories.isEmpty
            || broker.directories.contains(assignment.directory)
        if hasLog(assignment, partition, from: directory, broker), isOnline {
            if broker.isActive { transition.arriving = brokerID }
            transition.keepsLeader = true
        } else {
            if isOnline { transition.loss = .log(brokerID) }
            transition.departing = brokerID
            transition.inSyncReplicas.removeAll { $0 == brokerID }
        }
        return transition.record()
    }

    /// Whether a replica still has its records after its broker has reported a different log directory for
    /// it.
    ///
    /// False if the broker reports `unassigned`, which means that none of its directories has the partition.
    /// Also false if the old directory is gone, because the broker may then have created an empty log. Always
    /// true if the old directory is unknown, or if the partition has no other replica to copy from.
    private func hasLog(
        _ assignment: Assignment, _ partition: PartitionImage, from old: DirectoryID, _ broker: BrokerImage
    ) -> Bool {
        if partition.replicas.count == 1 || old.isUnspecified { return true }
        return !assignment.directory.isUnspecified && broker.directories.contains(old)
    }
}
