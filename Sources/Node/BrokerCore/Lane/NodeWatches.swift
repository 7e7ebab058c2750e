package import ClusterMetadata
package import ClusterRules

/// Something that a node observes once, whatever its number of lanes. `NodeWatches` calls it on the first
/// lane:
///
///     start → begin → serve, settingsChanged, metadataChanged, in any order → end
///
/// A watch computes its `findings` when health asks for them. One that learns of a fault on another thread
/// reports it to `NodeFindings` instead.
package protocol NodeWatch: AnyObject {
    /// The node runs, but may have to wait for its cluster for any time.
    func start()

    /// The node has its first metadata and settings.
    func begin()

    /// All replicas have their roles, and clients are about to be answered.
    func serve()

    func settingsChanged()

    func metadataChanged(_ delta: MetadataDelta)

    /// Read also before `begin`.
    var findings: [Finding] { get }

    /// The node stops. Called more than once, and possibly without `start` or `begin`.
    func end()
}

extension NodeWatch {
    package func start() {}
    package func begin() {}
    package func serve() {}
    package func settingsChanged() {}
    package func metadataChanged(_ delta: MetadataDelta) {}
    package var findings: [Finding] { [] }
    package func end() {}
}

/// Hosts the watches of a node, as a service of its first lane. `NodeAssembly` lists them.
package final class NodeWatches: LaneService {
    private unowned let broker: BrokerLane
    /// Does not change once the lanes run, so any thread may read it.
    private var all: [any NodeWatch] = []
    /// Stops a node that cannot continue.
    private(set) var giveUp: @Sendable () -> Void = {}

    package init?(_ broker: BrokerLane) {
        guard broker.index == 0 else { return nil }
        self.broker = broker
    }

    /// Before the lanes run.
    /// - Parameter watches: nil for one that this node does not need.
    package func add(_ watches: [(any NodeWatch)?]) { all += watches.compactMap { $0 } }

    /// From any thread.
    package subscript<Watch: NodeWatch>(wanted: Watch.Type) -> Watch? {
        all.first { type(of: $0) == wanted } as? Watch
    }

    package func start(gaveUp: @escaping @Sendable () -> Void) {
        giveUp = gaveUp
        for watch in all { watch.start() }
    }

    package func begin() { for watch in all { watch.begin() } }

    package func serve() { for watch in all { watch.serve() } }

    package func settingsChanged() { for watch in all { watch.settingsChanged() } }

    package func metadataChanged(_ delta: MetadataDelta) { for watch in all { watch.metadataChanged(delta) } }

    package func end() { for watch in all { watch.end() } }

    /// Includes those of the controller, whose watches live and end with it.
    package var findings: [Finding] {
        all.flatMap { $0.findings } + (broker.controller.host?.findings(hasBegun: broker.hasBegun) ?? [])
    }
}

extension BrokerLanes {
    package var watches: NodeWatches { first.service(NodeWatches.self) }
}

extension BrokerLane {
    /// What this lane finds wrong. The first lane adds what concerns the whole node.
    package var findings: [Finding] {
        let late = hasBegun ? Finding.ofLateStarts(roles.reporter.lateStarts, broker: core.nodeID) : nil
        return services.flatMap { $0.findings } + [late].compactMap(\.self)
    }

    /// Whether this broker is the one that reports what all brokers know from the metadata.
    var reportsForCluster: Bool {
        hasBegun && core.metadata.comparedBrokers.first(where: \.isActive)?.id == core.nodeID
    }
}
