package import Base
package import ClusterMetadata
package import ClusterRules
package import RecordFormat
package import Replication

/// A feature that a node hosts, such as fetches, consumer groups or queues.
///
/// `NodeAssembly.services` lists them. Each lane creates its own instance and calls it on its thread, in the
/// order of that list:
///
///     init → begin → settingsChanged, metadataChanged, roleChanged, in any order → end → close
///
/// None of these is called for a record or a request, so a service costs produce and fetch nothing. A service
/// must not wait: it has the lane's timers, `BlockingWork` for disks, and `TopicWriter` for records.
/// The core and other services reach it only through `ServiceHooks`.
package protocol LaneService: AnyObject {
    /// The APIs that the service adds. Their handlers find the instance with `BrokerLane.service`.
    ///
    /// If the first lane has no instance, ApiVersions omits them. Clients can send them anyway, so the
    /// handlers of such a service use `BrokerLane.serviceIfRunning`.
    static var apis: [ServedAPI] { get }

    /// Opens what the lanes share, before the log directories. It may wait, and prevent the start.
    /// - Returns: what `BrokerLanes.resources` then has.
    static func openResource(_ configuration: BrokerConfiguration, logger: Logger) throws(BrokerStartError)
        -> (any Sendable)?

    /// The service's part of this node's controller. On the first lane.
    static func makeControllerPart(_ host: ControllerHost) -> (any ControllerPart)?

    /// The service's metrics, whose families exist also while it is switched off. Not from a lane.
    static func metrics(of node: BrokerLanes) -> (any ServiceMetrics)?

    /// Called before the lanes run, for the first lane first. All lanes exist, but have no metadata yet.
    ///
    /// - Parameter broker: owns the instance, so a reference to it must be `unowned`.
    /// - Returns: nil if the service is switched off, or needs no instance on this lane.
    init?(_ broker: BrokerLane)

    /// The lane has its first metadata and settings. `roleChanged` follows for each of its replicas.
    func begin()

    /// `LaneCore.settings` has changed.
    func settingsChanged()

    /// `LaneCore.metadata` has changed, and unless they are many, the lane's replicas have their new roles.
    func metadataChanged(_ delta: MetadataDelta)

    /// A replica of this lane was assigned a role, which may be the one that it had.
    func roleChanged(_ change: RoleChange)

    /// Whether the service keeps records that it will append to a partition of this lane. The partition does
    /// not move to another lane meanwhile.
    func holdsRecords(of partition: TopicPartition) -> Bool

    /// Whether the service has lasting state for a partition of this lane, so that no move to another begins.
    func pins(_ partition: TopicPartition) -> Bool

    /// The limits at which the service refuses clients. Read when the cluster's health is examined.
    var limitUses: [LimitUse] { get }

    /// What the service finds wrong on this lane. Read when health is examined, also before `begin`.
    var findings: [Finding] { get }

    /// The node stops: answers the requests that wait, so that their connections can close.
    ///
    /// Called again when the lane ends, for requests that have arrived since. A node that stops early calls
    /// it without `begin`.
    func end()

    /// The lane's replicas are closed: drops everything that holds the lane.
    func close()

    /// Threads that the service has started for the whole node. Read from the first lane's instance.
    var threads: (any ServiceThreads)? { get }
}

extension LaneService {
    package static var apis: [ServedAPI] { [] }
    package static func openResource(_ configuration: BrokerConfiguration, logger: Logger)
        throws(BrokerStartError)
        -> (any Sendable)?
    { nil }
    package static func makeControllerPart(_ host: ControllerHost) -> (any ControllerPart)? { nil }
    package static func metrics(of node: BrokerLanes) -> (any ServiceMetrics)? { nil }
    package func begin() {}
    package func settingsChanged() {}
    package func metadataChanged(_ delta: MetadataDelta) {}
    package func roleChanged(_ change: RoleChange) {}
    package func holdsRecords(of partition: TopicPartition) -> Bool { false }
    package func pins(_ partition: TopicPartition) -> Bool { false }
    package var limitUses: [LimitUse] { [] }
    package var findings: [Finding] { [] }
    package func end() {}
    package func close() {}
    package var threads: (any ServiceThreads)? { nil }
}

/// The threads of a service. The thread that stops the node calls both methods, which may wait.
package protocol ServiceThreads: Sendable {
    /// Ends the threads that wait for answers of lanes.
    func finishBeforeLanes()

    /// Ends the other threads, when the logs are closed.
    func finishAfterLanes()
}
