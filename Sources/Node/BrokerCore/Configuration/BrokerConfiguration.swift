public import Settings

/// What a node is told before it starts: the settings, and those of them that requests look at, read once.
public struct BrokerConfiguration: Sendable {
    public let settings: SettingValues
    public let nodeID: Int32
    /// Threads that serve connections and partitions.
    public let laneCount: Int
    package let memory: MemoryBudget
    /// Absolute paths.
    public let directoryPaths: [String]
    /// The directory for the metadata log, which `placeMetadata` sets; nil: the first of `log.dirs`.
    public internal(set) var metadataDirectoryPath: String?
    /// `dmq.journal.dir`, without empty components.
    public let journalPath: String?
    /// What the node was given about access or the place of data, and does not apply. Health reports it.
    public var unmetSafeguards: [String] = []
    /// Where the node listens; some may be the controller's.
    public let listeners: [Settings.Listener]
    /// `advertised.listeners`.
    public let advertised: [ListenerAddress]
    public let roles: Set<NodeRole>
    /// Whether the settings make this node the cluster's only broker and only controller. The metadata log
    /// may differ, because other nodes may have joined since.
    public let isWholeQuorum: Bool
    /// `controller.quorum.voters`; none where the node is a quorum of its own, or has to ask others.
    public let voters: [Settings.QuorumVoter]
    /// Other nodes to ask for the controllers, where no voters are named.
    public let bootstrapServers: [HostAndPort]
    /// What the cluster is called that new directories are for, where the voters do not say it.
    public var newClusterID: String?
    /// Whether the node has taken its cluster ID from another node, and so must not found that cluster.
    public var joinsCluster = false
    /// Over which brokers speak with each other.
    package let interBrokerListener: String?
    /// See `ListenerPlan.quorumListeners`.
    let quorumListeners: [String]
    public let security: NodeSecurity
    /// `dmq.otlp.endpoint`
    package let collector: OTLPEndpoint?
    public let createsTopics: Bool
    /// `dmq.request.max.elements`.
    public let requestElementCount: Int
    /// `fetch.max.bytes`.
    public let fetchByteCount: Int
    /// `max.incremental.fetch.session.cache.slots`, of all lanes together.
    public let fetchSessionSlots: Int
    /// How long requests in flight may take to end when the node stops.
    public let drainMilliseconds: Int64 = 5_000

    /// - Parameters:
    ///   - directoryPaths: `log.dirs`, which the caller has resolved to absolute paths.
    ///   - coreCount: the number of lanes to use if `dmq.lanes` is 0.
    ///   - memoryByteCount: the memory to use if `dmq.memory.bytes` is -1.
    /// - Throws: the conflicts between the configured listeners and roles.
    public init(
        _ settings: SettingValues, directoryPaths: [String], coreCount: Int, memoryByteCount: Int = .max
    ) throws(SettingErrors) {
        let plan = try ListenerPlan(settings)
        security = try NodeSecurity(settings, plan)
        collector = try OTLPEndpoint(settings)
        self.settings = settings
        self.directoryPaths = directoryPaths
        journalPath = try Self.journalPath(settings)
        let asked = settings[BrokerSettings.lanes]
        laneCount = asked > 0 ? asked : max(coreCount, 1)
        memory = MemoryBudget(settings, availableByteCount: memoryByteCount)
        nodeID = Int32(clamping: settings[BrokerSettings.nodeID])
        listeners = plan.listeners
        roles = plan.roles
        voters = plan.voters ?? []
        bootstrapServers = plan.bootstrapServers
        interBrokerListener = plan.interBroker
        quorumListeners = plan.quorumListeners
        isWholeQuorum =
            roles.isSuperset(of: [.broker, .controller]) && voters.count <= 1 && bootstrapServers.isEmpty
        advertised = settings[BrokerSettings.advertisedListeners] ?? []
        createsTopics = settings[BrokerSettings.autoCreateTopics]
        requestElementCount = settings[BrokerSettings.requestElements]
        fetchByteCount = settings[BrokerSettings.fetchMaximumBytes]
        fetchSessionSlots = settings[BrokerSettings.fetchSessionSlots]
        try checkNodePrincipals()
    }

    private static func journalPath(_ settings: SettingValues) throws(SettingErrors) -> String? {
        guard let given = settings[BrokerSettings.journalDirectory], !given.isEmpty else { return nil }
        let parts = given.split(separator: "/")
        // After a crash the journal must be found again, whatever the working directory is then.
        guard given.hasPrefix("/"), !parts.isEmpty, !given.contains(",") else {
            throw SettingErrors(errors: [
                .conflict("dmq.journal.dir is \(given), but must be one absolute path")
            ])
        }
        return "/" + parts.joined(separator: "/")
    }
}
