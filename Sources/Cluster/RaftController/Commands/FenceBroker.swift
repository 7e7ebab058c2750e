public import ClusterMetadata
internal import KafkaProtocol

/// Fences a broker whose heartbeats have stopped. It loses its leaderships, and leaves the in-sync replicas
/// of all partitions that have other in-sync replicas.
public struct FenceBroker: ControllerCommand {
    public var brokerID: Int32
    /// The broker is fenced only if it is still registered with this epoch; nil matches any epoch.
    public var brokerEpoch: Int64?

    public init(brokerID: Int32, brokerEpoch: Int64? = nil) {
        self.brokerID = brokerID
        self.brokerEpoch = brokerEpoch
    }

    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<BrokerHeartbeat.Outcome> {
        let broker = try RegisteredBroker.find(brokerID, epoch: brokerEpoch, image)
        let outcome = BrokerHeartbeat.Outcome(isFenced: true, mayShutDown: broker.isInControlledShutdown)
        if broker.isFenced { return Decision(outcome) }
        let record = BrokerRegistrationChangeRecord(
            brokerID: brokerID, brokerEpoch: broker.epoch, fenced: 1)
        return context.decision(
            outcome, PartitionChanges.removing(brokerID, image, context),
            last: .brokerRegistrationChange(record))
    }
}

/// Removes the registration of a broker that has been shut down permanently (KIP-631).
public struct UnregisterBroker: ControllerCommand {
    public var brokerID: Int32

    public init(brokerID: Int32) { self.brokerID = brokerID }

    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Bool> {
        let broker = try RegisteredBroker.find(brokerID, epoch: nil, image)
        guard broker.isFenced else {
            throw CommandRefusal(
                .invalidRequest,
                "broker \(brokerID) is active and would register again; stop it first, permanently")
        }
        let id = brokerID
        let changes = PartitionChanges.find(image, context.policy, context.scan) { partition in
            partition.inSyncReplicas.contains(id) || partition.eligibleLeaders.contains(id)
        } _: { transition in
            transition.inSyncReplicas.removeAll { $0 == id }
            transition.departing = id
            // The unregistered broker may no longer be elected. The exception is a partition for which no
            // other replica has all committed records: that partition waits for the broker to return.
            let partition = transition.partition
            let complete = partition.inSyncReplicas + partition.eligibleLeaders
            if complete != [id] { transition.loss = .lastRecords(id) }
        }
        let record = UnregisterBrokerRecord(brokerID: brokerID, brokerEpoch: broker.epoch)
        // A new broker with this ID must not be drained.
        let balancer = image.balancer.keeping { $0 != id }.records(since: image.balancer)
        return context.decision(true, changes + balancer, last: .unregisterBroker(record))
    }
}
