internal import Base
internal import ClusterMetadata
internal import ClusterRules
internal import RaftController

/// The status of a broker, as the controller knows it.
public struct BrokerStatus: Sendable {
    /// The epoch of its registration.
    public let epoch: Int64
    /// Time since its last heartbeat; nil if this controller has received none.
    public let silentMilliseconds: Int64?
}

/// The status of the metadata quorum, as this node's controller sees it.
public struct ControllerStatus: Sendable {
    /// -1 while the quorum has no leader.
    public let leaderID: Int32
    /// Where the leader listens for other nodes and for HTTP: `host:port`.
    public let leaderAddress: String?
    public let voterIDs: [Int32]
    /// Whether this node is the active controller.
    public let isActive: Bool
    /// By broker ID; heartbeats are known if `isActive`.
    public let brokers: [Int32: BrokerStatus]
    public let epoch: Int32
    /// The offset after the last committed record.
    public let committedOffset: Int64
    /// The offset after the last record in this node's log.
    public let endOffset: Int64
    /// Why the controller has failed; nil while it works.
    public let failure: String?
    public let brokerCount: Int
    /// Registered brokers that are not taken for alive.
    public let fencedBrokerCount: Int
    /// Brokers that are demoted, as a whole or with a log directory.
    public let demotedBrokerCount: Int
    /// The recent faults of this node's broker; 0 if it is not demoted.
    public let ownFaultCount: Int
    /// Whether this node's broker has stepped down as a leader, because it is cut off.
    public let isCutOff: Bool
    /// Whether the heartbeats of this node's broker get no answer.
    public let isOutOfTouch: Bool
    /// The active brokers that do not answer this node.
    public let silentPeerCount: Int
    public let topicCount: Int
    public let partitionCount: Int
    /// The levels of the features that are on, without `kraft.version`.
    public let features: [String: Int16]
}

extension ControllerHost {
    package var status: ControllerStatus {
        let image = controller.image
        let demoted = demotions
        let faultCount = demoted[core.nodeID] == nil ? nil : image.brokers[core.nodeID]?.standing.faultCount
        return ControllerStatus(
            leaderID: controller.leaderID ?? -1,
            leaderAddress: controller.leaderID.flatMap { quorumMember.address(ofController: $0) }.map {
                "\($0)"
            },
            voterIDs: controller.voterIDs, isActive: controller.isActive,
            brokers: Dictionary(uniqueKeysWithValues: image.brokers.sorted.map { ($0.id, status(of: $0)) }),
            epoch: controller.epoch.rawValue,
            committedOffset: controller.committedOffset.rawValue, endOffset: controller.endOffset.rawValue,
            failure: controller.failure, brokerCount: image.brokers.count,
            fencedBrokerCount: image.brokers.sorted.count(where: \.isFenced),
            demotedBrokerCount: demoted.count, ownFaultCount: Int(faultCount ?? 0),
            isCutOff: core.peerView.isCutOff, isOutOfTouch: core.peerView.isOutOfTouch,
            silentPeerCount: core.peerView.silentPeers.count,
            topicCount: image.topics.count,
            partitionCount: image.topics.partitionCount, features: image.features)
    }

    private func status(of broker: BrokerImage) -> BrokerStatus {
        let now = core.lane.now
        let last = broker.id == core.nodeID ? now : fencing.lastHeartbeat(of: broker.id)
        return BrokerStatus(
            epoch: broker.epoch,
            silentMilliseconds: last.map { Int64(clamping: now.subtractingSaturated($0) / 1_000_000) })
    }
}
