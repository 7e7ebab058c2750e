internal import Base
internal import ClusterMetadata
package import KafkaProtocol
package import RaftController
internal import Settings

/// The node's log level as the logger `root` of Kafka's APIs (KIP-412). A change is not stored, so it also
/// works without a controller. It lasts until the node restarts or `dmq.log.level` changes.
package struct RootLogger {
    private let threshold: LogThreshold

    private static let name = "root"
    /// Kafka's levels, each with the nearest one of dmq.
    private static let levels: NameDictionary<LogLevel> = [
        "TRACE": .debug, "DEBUG": .debug, "INFO": .info, "WARN": .warn, "ERROR": .error, "FATAL": .error,
    ]

    /// - Parameter node: the name of the resource in a request.
    package init(node: String, _ core: LaneCore) throws(CommandRefusal) {
        guard Int32(node) == core.nodeID else {
            throw CommandRefusal(
                .invalidRequest, "this is node \(core.nodeID); each node serves only its own log level")
        }
        threshold = core.logger.threshold
    }

    /// Whether a request changes nothing but loggers, so that the controller has no part in it.
    package static func isOnlySubject(of request: IncrementalAlterConfigsRequest) -> Bool {
        let type = ConfigurationResourceType.brokerLogger.rawValue
        return !request.resources.isEmpty && request.resources.allSatisfy { $0.resourceType == type }
    }

    package var entry: DescribeConfigsResponse.DescribeConfigsResourceResult {
        .init(
            name: Self.name, value: "\(threshold.level)".uppercased(),
            configSource: SettingSource.logger.rawValue, documentation: nil)
    }

    /// Changes nothing unless all changes are valid.
    package func apply(_ changes: [IncrementalAlterConfigsRequest.AlterableConfig], isDraft: Bool)
        throws(CommandRefusal)
    {
        guard changes.allSatisfy({ $0.configOperation == ConfigurationOperation.set.rawValue }) else {
            throw CommandRefusal(.invalidRequest, "the log level can only be set")
        }
        guard changes.allSatisfy({ $0.name == Self.name }) else {
            throw CommandRefusal(.invalidConfig, "a node has one log level; set the logger \(Self.name)")
        }
        guard let change = changes.first else { return }
        guard changes.count == 1, let value = change.value else {
            throw CommandRefusal(.invalidRequest, "the logger needs exactly one level")
        }
        guard let level = Self.levels[value] else {
            throw CommandRefusal(
                .invalidConfig,
                "the level must be one of " + Self.levels.keys.sorted().joined(separator: ", "))
        }
        if !isDraft { threshold.level = level }
    }
}
