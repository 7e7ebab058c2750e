public import ClusterMetadata
public import ClusterRules
internal import KafkaProtocol
internal import RecordFormat

/// Replaces the demotions of a broker. Its partitions get the leaders and in-sync replicas that follow from
/// them, see `PartitionTransition`.
public struct DemoteBroker: ControllerCommand {
    public var brokerID: Int32
    public var brokerEpoch: Int64
    /// Empty ends all demotions.
    public var entries: [BrokerStanding.Entry]

    public init(brokerID: Int32, brokerEpoch: Int64, entries: [BrokerStanding.Entry]) {
        self.brokerID = brokerID
        self.brokerEpoch = brokerEpoch
        self.entries = entries
    }

    /// The outcome is the number of partitions that get another leader.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Int> {
        let broker = try RegisteredBroker.find(brokerID, epoch: brokerEpoch, image)
        if entries == broker.standing.entries { return Decision(0) }
        var change = BrokerRegistrationChangeRecord(brokerID: brokerID, brokerEpoch: brokerEpoch)
        let standing = broker.standing.replacing(entries, now: context.now, offset: context.nextOffset)
        change.unknownTaggedFields = [BrokerStandingField.make(standing)]
        let record = MetadataRecord.brokerRegistrationChange(change)
        let id = brokerID
        let changes = PartitionChanges.find(image.applying([record]), context.policy, context.scan) {
            partition in
            partition.inSyncReplicas.contains(id) || partition.eligibleLeaders.contains(id)
        } _: { transition in
            transition.keepsLeader = true
            transition.spreadsLeaders = true
        }
        let elections = changes.count { record in
            if case .partitionChange(let change) = record { change.leader >= 0 } else { false }
        }
        return context.decision(elections, changes, last: record)
    }
}
