internal import Base
internal import BrokerAudit
internal import BrokerBalancer
internal import BrokerCoordinators
internal import BrokerCore
internal import BrokerHandlers
internal import BrokerHistory
internal import BrokerIntegrity
internal import BrokerLeases
internal import BrokerMetrics
internal import BrokerMirrors
internal import BrokerQueues
internal import BrokerRelay
internal import BrokerSchemas
internal import BrokerTelemetry
internal import BrokerTiering
internal import ClusterMetadata
internal import LogStorage
internal import NodeLinks
internal import RaftController
internal import RecordFormat
internal import Replication
internal import Settings
internal import Synchronization
internal import SystemIO
internal import Transport

/// A node without its threads and ports: log directories, lanes, services and the controller, and the steps
/// that start and stop them. `BrokerNode` runs it in a process, and the cluster simulation on one thread.
///
/// | step | called | result |
/// | --- | --- | --- |
/// | `init` | before the lanes run | the log directories are open |
/// | `start` | on the first lane | the node takes part in the quorum, and learns the metadata |
/// | `recoverLogs` | on a thread that may wait | the logs are checked and repaired |
/// | `serve` | on the first lane | the lanes have their logs and answer clients |
/// | `leaveCluster` | on any thread | other brokers lead this node's partitions |
final class NodeAssembly: @unchecked Sendable {
    // @unchecked: the variables are touched on the first lane only.

    /// The services of every node, in the order in which a lane calls and finds them. Nothing else
    /// outside a module of `Sources/Services` names its types.
    static var services: [any LaneService.Type] {
        [
            ProduceService.self,
            FetchService.self,
            FeedService.self,
            PageCacheService.self,
            GroupService.self,
            TransactionService.self,
            ShareCoordinatorService.self, QueueService.self,
            LeaseService.self,
            BalancerService.self,
            TieringService.self,
            BucketRelay.self,
            IntegrityService.self,
            MirrorService.self,
            SchemaService.self,
            TelemetryService.self,
            ConsumerLagReader.self,
            RefusalWatch.self,
            RevokedLogins.self,
            NodeWatches.self,
            HistoryService.self,
            AuditTopic.self,
            DenialWatch.self,
        ]
    }

    /// A broker with this feature can have the findings of health in its metrics.
    static let healthFeature = "dmq.health"

    /// The watches that need nothing but the first lane.
    static func watches(on first: BrokerLane) -> [(any NodeWatch)?] {
        [
            NodeTLSWatch(first), LimitWatch(first), NodeComparison(first), LayoutWatch(first),
            DeletedTopicWatch(first), LossWatch(first), StrayWatch(first), TopicRuleWatch(first),
        ]
    }

    /// What a process takes from the operating system, and a simulation replaces.
    struct Platform {
        /// The event loops, with their clock and their way to connect to other nodes.
        let lanes: [Lane]
        let fileSystem: any FileSystem
        /// Makes the queue through which a lane writes to `fileSystem`.
        let makeAppendQueue: (Lane) throws(IOError) -> any AppendQueue
        let workers: BlockingWork
        let diskThreads: DiskThreads
        let copier: ReplicaCopier
        let resolver: NameResolver
        /// Runs jobs of the start, side by side if it can, and returns when all have ended.
        let runJobs: ([@Sendable () -> Void]) -> Void
        let journals: Journals
        /// Nil: `workers` do the reads.
        var coldReader: ColdReader?
        /// See `LaneService.openResource`.
        var resources: [any Sendable] = []
    }

    let configuration: BrokerConfiguration
    let store: LogStore
    let lanes: BrokerLanes
    let controller: ControllerAccess
    let settings: NodeSettings
    /// What all lanes know about logins.
    let authentication = AuthenticationGate.Shared()
    let clock: ClusterClock
    private let platform: Platform
    private let logger: Logger
    private let bootstrapWatch: BootstrapWatch
    private let serving = Atomic(false)
    private let hasRecovered = Atomic(false)
    private let presence = NodePresence()
    private let incarnationID = DirectoryFormat.newID()
    private var isolation: Isolation?

    /// Whether clients are answered: not while the node waits for its cluster, or recovers its logs.
    var isServing: Bool { serving.load(ordering: .acquiring) }

    // MARK: Assembly

    init(
        _ configuration: BrokerConfiguration, on platform: Platform, services: [any LaneService.Type],
        logger: Logger
    ) throws(BrokerStartError) {
        self.configuration = configuration
        self.platform = platform
        clock = ClusterClock(platform.lanes[0].timeSource, configuration)
        self.logger = logger
        do {
            store = try LogStore(
                configuration.logStore, fileSystem: platform.fileSystem,
                timeSource: clock, logger: logger, run: platform.runJobs,
                newID: DirectoryFormat.newID)
        } catch {
            throw .directories(error)
        }
        lanes = BrokerLanes(platform.lanes, resources: platform.resources)
        controller = ControllerAccess(platform.lanes)
        settings = NodeSettings(
            configuration, copier: platform.copier,
            hostLimits: HostLimits(platform.lanes[0], platform.resolver, logger), logger: logger)
        bootstrapWatch = BootstrapWatch(logger.named("broker"))
        do {
            try addLanes()
        } catch {
            throw .system(error)
        }
        lanes.host(services, beside: APITable.core)
        lanes.watches.add([
            DirectoryWatch(lanes.first, threads: platform.diskThreads),
            JournalVolumeWatch(lanes.first, threads: platform.diskThreads),
            KerberosWatch(lanes.first.core, workers: authentication.workers),
        ])
        lanes.watches.add(Self.watches(on: lanes.first))
        lanes.first.settingsChanged = { [settings] in settings.update($0, $1) }
        lanes.first.serviceIfRunning(RefusalWatch.self)?.connections = settings.limits
        lanes.watches[LimitWatch.self]?.add { [limits = settings.limits] in limits.limitUses }
    }

    private func addLanes() throws(IOError) {
        let shared = BrokerLane.Shared(
            controller: controller, accessPolicy: configuration.accessPolicy,
            quotaMeters: QuotaMeters(
                windowCount: configuration.settings[BrokerSettings.quotaWindows],
                windowSeconds: configuration.settings[BrokerSettings.quotaWindowSeconds]),
            copier: platform.copier, workers: platform.workers)
        let findings = NodeFindings()
        let coldReader: ColdReader = platform.coldReader ?? .on(platform.workers)
        for lane in platform.lanes {
            let logLane = LogLane(
                queue: try platform.makeAppendQueue(lane), timeSource: clock,
                journals: platform.journals,
                syncDelayMilliseconds: configuration.settings[BrokerSettings.syncDelayMilliseconds],
                trustNanoseconds: coldReader.trustNanoseconds, seed: SystemRandom.seed())
            let logs = LogManager(store: store, lane: logLane)
            let replicas = ReplicaManager(
                logs: logs, logger: logger, throttles: shared.throttles, newID: DirectoryFormat.newID)
            let peers = PeerLinks(
                lane, configuration.links.logging(to: logger),
                controllers: configuration.controllerLinks.logging(to: logger), clusterID: store.clusterID,
                platform.resolver, seed: SystemRandom.seed())
            let core = LaneCore(
                configuration, clusterID: store.clusterID, lane: lane, logs: logs, replicas: replicas,
                peers: peers, topicNumbers: lanes.topicNumbers, rackNumbers: lanes.rackNumbers,
                coldReader: coldReader, findings: findings,
                presence: presence, clock: clock, logger: logger)
            let broker = BrokerLane(core, logLane: logLane, siblings: lanes, shared)
            try broker.attach()
            lanes.add(broker)
        }
    }

    /// Makes, for each lane, the handler of the requests that arrive at a listener.
    func routers(listener: String) -> @Sendable (Lane) -> any FrameHandler {
        { [lanes, bootstrapWatch, authentication] lane in
            RequestRouter(
                broker: lanes.all[lane.index], listener: listener, bootstrapWatch: bootstrapWatch,
                authentication)
        }
    }

    // MARK: Start

    /// Calls `done` when `start` may follow: a node that is the only voter, and has moved, first finds out
    /// whether it is a copy. On the first lane.
    func prepare(ports: [String: UInt16], _ done: @escaping () -> Void) throws(ControllerError) {
        try startController(ports).identity?.searchIfOnlyVoter(done)
    }

    /// Opens the metadata log, takes part in the quorum and registers the broker. On the first lane.
    ///
    /// - Parameters:
    ///   - ports: that the listeners are bound to, by their names.
    ///   - gaveUp: called when the node cannot continue, as without a log directory that has failed.
    ///   - joined: called with the metadata for `recoverLogs` if they are not returned. That takes until
    ///     enough other nodes run.
    /// - Returns: the metadata for `recoverLogs`, if the node needs no other node for them.
    func start(
        ports: [String: UInt16], gaveUp: @escaping @Sendable () -> Void,
        joined: @escaping (MetadataImage) -> Void
    ) throws(ControllerError) -> MetadataImage? {
        let host = if let prepared = controller.host { prepared } else { try startController(ports) }
        host.identity?.gaveUp = gaveUp
        host.gaveUp = gaveUp
        if host.identity?.isCopy == true {
            startWatches(gaveUp: gaveUp)
            return nil
        }
        var registration = registration(ports)
        if let id = vacatedDirectory(host) { registration.directories.append(id) }
        let ownMetadata = try host.start(registering: registration)
        host.identity?.begin()
        startWatches(gaveUp: gaveUp)
        if let ownMetadata { return ownMetadata }
        // A controller without a broker has no logs to recover.
        guard configuration.roles.contains(.broker) else { return MetadataImage() }
        // The broker is fenced until its logs are recovered, even if this node's controller decides about it.
        registration.isAlive = false
        host.membership.join(registration) { [weak host] image in
            if let image { host?.afterRejoining { joined(image) } }
        }
        return nil
    }

    private func startController(_ ports: [String: UInt16]) throws(ControllerError) -> ControllerHost {
        // The first lane comes first and applies a change at once, which `LaneAssignments` relies on.
        let feed = MetadataFeed(
            lanes.all.map { lane in { change in lane.perform { $0.applyMetadataChange(change) } } })
        let endpoints = configuration.controllerEndpoints(hostName: Machine.hostName) { ports[$0] }
        let host = try ControllerHost(
            lanes.first.core, feed: feed, endpoints: endpoints, workers: platform.workers, logger: logger)
        host.parts = lanes.serviceTypes.compactMap { $0.makeControllerPart(host) }
        controller.start(host)
        host.identity = IdentityGuard(host, registration(ports))
        if !configuration.security.listeners.isEmpty || configuration.accessPolicy != nil {
            try loadStoredAccess(host)
        }
        return host
    }

    /// Nodes that use SASL log in before they have a quorum, and so do operators who ask for health.
    private func loadStoredAccess(_ host: ControllerHost) throws(ControllerError) {
        do throws(MetadataLogError) {
            let (image, end) = (try host.controller.localMetadata(), host.controller.endOffset)
            if !configuration.security.listeners.isEmpty {
                authentication.users.setStartup(
                    ScramUsers.Startup(credentials: image.credentials, endOffset: end))
            }
            lanes.storedAccess.withLock { $0 = image.accessControl.list }
        } catch {
            throw .log(error)
        }
    }

    private func registration(_ ports: [String: UInt16]) -> RegisterBroker {
        let endpoints = configuration.endpoints(hostName: Machine.hostName) { ports[$0] }.map {
            NodeEndpoint(
                name: $0.name, host: $0.address.host, port: $0.address.port,
                securityProtocol: configuration.securityProtocol(of: $0.name).number)
        }
        var command = RegisterBroker(
            brokerID: configuration.nodeID, incarnationID: incarnationID, endpoints: endpoints,
            rack: configuration.settings[BrokerSettings.rack],
            directories: lanes.first.core.directoryIDs { $0.failure == nil }, isAlive: true,
            wasShutDownCleanly: false)
        command.describeLastRun(store, configuration.settings)
        command.features[BrokerImage.verificationFeature] = 0...1
        command.features[BrokerImage.logEndsFeature] = 0...1
        command.features[BrokerImage.handoverFeature] = 0...1
        command.features[Self.healthFeature] = 0...1
        command.features[GracePeriod.feature] = 0...1
        command.features[LossReport.feature] = 0...1
        command.features.merge(InternalTopics.factorFeatures(configuration.settings)) { $1 }
        command.features.merge(BrokerDefaults.features(configuration.settings)) { $1 }
        return command
    }

    /// The ID of the metadata log's own directory, if the metadata place replicas there and all of them were
    /// moved to `log.dirs` by hand. The broker registers it once more, or they would count as lost.
    private func vacatedDirectory(_ host: ControllerHost) -> DirectoryID? {
        guard store.metadataOnlyPath != nil, let id = store.directories.last?.properties.directoryID,
            let image = try? host.controller.localMetadata()
        else { return nil }
        let assigned = image.topics.all.flatMap { topic in
            topic.partitions.indices.filter { topic.partitions[$0].directory(of: configuration.nodeID) == id }
                .map { TopicPartition(topic: topic.name, partition: Int32($0)) }
        }
        return !assigned.isEmpty && assigned.allSatisfy { store.directory(holding: $0) != nil } ? id : nil
    }

    /// Starts what a node needs even while it waits for its cluster.
    private func startWatches(gaveUp: @escaping @Sendable () -> Void) {
        let core = lanes.first.core
        settings.updateConnectionLimits()
        isolation = Isolation(lanes, platform.fileSystem)
        isolation?.start()
        lanes.watches.start(gaveUp: gaveUp)
        for tokens in configuration.security.tokens.values {
            _ = authentication.workers.load(tokens, for: nil, core) {}
        }
    }

    /// Recovers the logs that the node has according to `image`. Waits for the disks.
    func recoverLogs(_ image: MetadataImage) -> [RecoveredPartition] {
        let values = configuration.settings.overridden(by: image, nodeID: configuration.nodeID)
        // Recovery drops the producers that have expired.
        clock.follow(image, values)
        // Asked for each partition, and parsed once for each topic.
        let known = Locked<[String: LogConfiguration]>([:])
        let directories = PartitionDirectories(image, nodeID: configuration.nodeID) { name, own in
            if let found = known.withLock({ $0[name] }) { return found }
            let count = image.topics[name]?.partitions.first?.replicas.count ?? 1
            let parsed = TopicSettingValues(broker: values, own: own, replicationFactor: max(count, 1))
                .logConfiguration(of: name)
            known.withLock { $0[name] = parsed }
            return parsed
        }
        hasRecovered.store(true, ordering: .releasing)
        let recovered = store.recoverLogs(
            choosing: { directories.choice($0, $1) }, newID: DirectoryFormat.newID, run: platform.runJobs)
        OnlyReplicaLosses(store, image, nodeID: configuration.nodeID).record(recovered)
        LossRegister(store, image, nodeID: configuration.nodeID).takeOverMissingReports()
        return recovered
    }

    /// Hands the logs to their lanes, which follow the metadata from then on. On the first lane.
    ///
    /// - Parameters:
    ///   - image: the metadata by which the logs were recovered.
    ///   - cleaner: nil if compaction is switched off. It reports its results with `compact`.
    ///   - done: called on the first lane when all lanes serve; not if the node stops before.
    func serve(
        _ recovered: [RecoveredPartition], _ image: MetadataImage, cleaner: LogCleaner?,
        done: @escaping @Sendable () -> Void = {}
    ) {
        lanes.first.assignments?.begin(image, recovered: recovered.map(\.opening.partition))
        let logs = Dictionary(grouping: recovered) { lanes.first.placement.lane(of: $0.opening.partition) }
        lanes.start { lane, adopted in
            lane.adopt((logs[lane.index] ?? [])[...], then: adopted)
        } then: { [self] in
            lanes.first.perform { [self] _ in begin(image, cleaner: cleaner, done: done) }
        }
    }

    private func begin(_ image: MetadataImage, cleaner: LogCleaner?, done: @escaping @Sendable () -> Void) {
        guard let host = controller.host else { return }
        let current = host.currentMetadata
        for lane in lanes.all { lane.perform { $0.begin(image, thenTake: current) } }
        // Follows on each lane behind what was submitted above.
        host.publish(since: current.image)
        lanes.start { [self] lane, ready in
            lane.roles.queue.whenEmpty { [self] in
                resumeMoves(on: lane)
                lane.core.cleaner = cleaner
                LaneMaintenance(lane, workers: lane.workers).start()
                ready()
            }
        } then: { [self] in
            lanes.first.perform { [self] _ in
                announce()
                done()
            }
        }
    }

    private func announce() {
        lanes.watches.serve()
        serving.store(true, ordering: .releasing)
        if configuration.roles.contains(.broker) { lanes.storedAccess.withLock { $0 = nil } }
        // The broker stays fenced, and so out of sync, until the controller knows what its logs lack.
        lanes.start { lane, reported in
            lane.roles.reporter.afterShortfallsAreReported(reported)
        } then: { [controller] in
            controller.perform { $0?.membership.serve() }
        }
    }

    /// Continues moves between log directories that the last stop interrupted.
    private func resumeMoves(on lane: BrokerLane) {
        for move in store.interruptedMoves where lane.owns(move.partition) {
            _ = lane.mover.move(move.partition, to: move.targetPath)
        }
    }

    /// Has a lane take over what the cleaner has compacted, and offer its logs again. On any thread.
    func compact(onLane index: Int) { lanes.all[index].perform { $0.core.compact() } }

    // MARK: Stop

    /// Unlocks the directories when the logs are closed. A node that has only waited has not repaired what a
    /// crash or a snapshot has left, so its shutdown is only as clean as the one before.
    func closeDirectories(brokerEpoch: Int64) {
        guard hasRecovered.load(ordering: .acquiring) else { return store.closeUnused(newPaths: []) }
        store.markCleanShutdown(brokerEpoch: brokerEpoch)
    }

    /// Hands over what this node leads while it still answers requests (controlled shutdown).
    ///
    /// - Parameters:
    ///   - milliseconds: how long the controller may take, if the node has few replicas.
    ///   - done: called once, on any thread.
    func leaveCluster(atMost milliseconds: Int64, done: @escaping @Sendable () -> Void) {
        controller.perform { [self] host in
            guard let host else { return handOver(atMost: milliseconds, done: done) }
            host.membership.storeStop { self.handOver(atMost: milliseconds, done: done) }
        }
    }

    private func handOver(atMost milliseconds: Int64, done: @escaping @Sendable () -> Void) {
        lanes.start { lane, calm in
            lane.handover.begin(isPending: lane.serviceHoldsRecords, calm)
        } then: { [lanes, controller] in
            controller.perform { host in
                guard let host else { return done() }
                // The controller writes a record for each replica, at least five in a millisecond.
                let count = host.image.topics.replicaCounts[host.core.nodeID]?.replicas ?? 0
                host.membership.leave(atMost: milliseconds.addingSaturated(Int64(count / 5))) {
                    // The only voter has no successor.
                    if !host.controller.isOnlyVoter { host.controller.resign() }
                    lanes.start { lane, quiet in
                        lane.handover.awaitQuiet(quiet)
                    } then: {
                        Farewell(lanes: lanes, controller: controller).run(done)
                    }
                }
            }
        }
    }
}
