internal import Base
package import BrokerCore
internal import ClusterMetadata
package import ClusterRules
internal import KafkaProtocol
package import Transport

/// Tells health of the clients that limits have turned away. `LimitWatch` does not see these limits coming,
/// because one address, group or topic can reach them on a node that is otherwise idle.
package final class RefusalWatch: LaneService {
    /// Clients that still need something ask again within this time.
    private static let memoryMilliseconds: Int64 = 30_000

    private let core: LaneCore
    /// Set on the first lane, before it runs.
    package var connections: ConnectionLimits?

    package init?(_ broker: BrokerLane) { core = broker.core }

    package var findings: [Finding] {
        var found: [Finding] = []
        if let last = connections?.lastRefusal, isRecent(last.time) {
            found.append(
                .ofRefusedConnection(
                    node: core.nodeID, host: "\(last.host)", setting: last.setting, limit: last.limit))
        }
        if let last = core.limitRefusals.fullGroup, isRecent(last.time) {
            found.append(.ofFullGroup(node: core.nodeID, setting: Self.sizeSetting(of: last.api)))
        }
        for (name, last) in core.limitRefusals.topics
        where isRecent(last.time) && core.metadata.topics[name] == nil {
            found.append(.ofRefusedTopic(name, reason: last.reason))
        }
        return found
    }

    private func isRecent(_ time: UInt64) -> Bool {
        core.lane.now < time.adding(milliseconds: Self.memoryMilliseconds)
    }

    private static func sizeSetting(of api: APIKey?) -> String {
        switch api {
        case .consumerGroupHeartbeat: "group.consumer.max.size"
        case .shareGroupHeartbeat: "group.share.max.size"
        case .streamsGroupHeartbeat: "group.streams.max.size"
        default: "group.max.size"
        }
    }
}
