public import BrokerCore
@_exported public import BrokerMetrics
public import ClusterRules

extension BrokerNode {
    /// Asks all lanes and the controller for their status, and waits for the answers, which also shows
    /// whether they respond. Not from a lane.
    /// - Returns: nil if the node is stopping.
    public func status() -> NodeStatus? { lanes.status() }

    /// The finding about this node's stalled lanes, for which `status` would wait. On any thread.
    public var stall: Finding? { lanes.stall }

    /// The controller's part of `status`, without asking the other lanes.
    public func controllerStatus() -> ControllerStatus? {
        BlockingCall.wait { done in controller.perform { done($0?.status) } }
    }

    /// Whether the node keeps its cluster ID. Not from a lane.
    public func clusterChoice() -> ClusterChoice {
        BlockingCall.wait { done in controller.perform { done($0?.clusterChoice ?? .settled) } }
    }

    /// Asks all lanes about their replicas, and waits for the answers. Not from a lane.
    /// - Parameter isSorted: whether the followers are to be in the order of their partitions.
    /// - Returns: nil if the node is stopping.
    public func replicationStatus(isSorted: Bool = true) -> ReplicationStatus? {
        lanes.replicationStatus(isSorted: isSorted)
    }

    /// Counts the partitions of some topics. Not from a lane.
    /// - Returns: nil if the node is stopping.
    public func partitionCounts(ofTopics names: [String]) -> PartitionCounts? {
        lanes.countPartitions(ofTopics: names)?.cluster
    }

    /// Starts to record the history, once. Nodes without an HTTP interface have no use for it.
    public func beginHistory() {
        for lane in lanes.all {
            _ = lane.perform { $0.hooks.history?.beginRecording() }
        }
    }

    /// The lines of the audit log that `dmq.audit.topic` has not acknowledged; nil without that setting.
    public var droppedAuditLineCount: Int? { lanes.first.hooks.droppedAuditLineCount?() }
}

extension NodeMetrics {
    /// Asks the lanes, and other brokers for the lags of consumers. Not from a lane.
    /// - Returns: nil if the node is stopping.
    public init?(of node: BrokerNode) { self.init(of: node.lanes) }
}
