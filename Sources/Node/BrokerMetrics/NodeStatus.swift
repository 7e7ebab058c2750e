internal import Base
public import BrokerCore
package import ClusterRules
public import LogStorage
internal import RaftController
public import Transport

/// The status of a node.
public struct NodeStatus: Sendable {
    /// The status of an entry of `log.dirs`.
    public typealias LogDirectory = LogDirectoryStatus

    /// In the order of the lanes, without those that have ended.
    public let lanes: [LaneStatus]
    /// Nil if the node is stopping.
    public let controller: ControllerStatus?
    /// All entries of `log.dirs`, offline ones included.
    public let logDirectories: [LogDirectory]
}

/// The status of a lane.
public struct LaneStatus: Sendable {
    public let index: Int
    /// Partitions whose logs the lane owns.
    public let partitionCount: Int
    /// The size of their logs.
    public let byteCount: Int64
    public let counters: LaneCounters
}

extension BrokerLanes {
    /// See `BrokerNode.stall`. The findings also have the stalls that peers have told of.
    package var stall: Finding? {
        first.core.findings.all.first { $0.code == .laneStalled && $0.nodes == [first.core.nodeID] }
    }

    /// See `BrokerNode.status`.
    package func status() -> NodeStatus? {
        BlockingCall.wait { done in
            let isSent = first.perform { first in
                let controller = first.controller.host?.status
                let directories = first.core.logs.store.status
                first.gatherFromAllReplicas { lane in
                    LaneStatus(lane.core)
                } done: { lanes in
                    done(
                        NodeStatus(
                            lanes: lanes.sorted { $0.index < $1.index }, controller: controller,
                            logDirectories: directories))
                }
            }
            if !isSent { done(nil) }
        }
    }
}

extension LaneStatus {
    package init(_ core: LaneCore) {
        var (count, byteCount) = (0, Int64(0))
        for log in core.logs.all where log.partition != MetadataLog.partition {
            count += 1
            byteCount += log.byteCount
        }
        self.init(
            index: core.lane.index, partitionCount: count, byteCount: byteCount, counters: core.lane.counters)
    }
}
