public import Base
internal import ClusterMetadata
internal import LogStorage
internal import NodeLinks
internal import RaftController
internal import RecordFormat
internal import Replication
internal import Settings
internal import Synchronization
public import SystemIO
public import Transport

/// A node: assembles lanes, listeners, log directories and the controller, starts them and stops them.
///
///     let node = try BrokerNode(configuration, ...)
///     try node.start()
///     ...
///     node.stop()
public final class BrokerNode: @unchecked Sendable {
    // @unchecked: what changes is set while the node is assembled or stopped, by one thread, when no lane
    // runs.

    public let configuration: BrokerConfiguration
    public let listeners: [Transport.Listener]
    let lanes: BrokerLanes
    let controller: ControllerAccess
    let settings: NodeSettings
    var telemetry: NodeTelemetry? { lanes.first.telemetry?.node }
    private let group: LaneGroup
    private let store: LogStore
    private let fileSystem: any FileSystem
    private let timeSource: any TimeSource
    private let logger: Logger
    private let gaveUp: @Sendable () -> Void
    private let resolver: NameResolver
    private let workers = BlockingWork(name: "dmq-disk")
    /// Recovers the logs of a node that has joined its cluster.
    private let joiner = WorkerThreads(limit: 1, name: "dmq-join")
    private var maintenance: [LaneMaintenance] = []
    private var isolation: Isolation?
    /// What all lanes know about logins.
    let authentication = AuthenticationGate.Shared()
    private let serving = Atomic(false)

    public var clusterID: String { store.clusterID }

    /// Whether the node checks the permissions of clients.
    public var hasAuthorizer: Bool { configuration.accessPolicy != nil }

    /// Whether clients are answered: not while the node waits for its cluster, or recovers its logs.
    public var isServing: Bool { serving.load(ordering: .acquiring) }

    /// Opens the log directories and binds the ports, so that problems show at once. Nothing is served before
    /// `start`.
    /// - Parameters:
    ///   - appendQueue: makes the queue through which a lane writes to `fileSystem`; nil: what the settings
    ///     say, for a file system of the kernel.
    ///   - http: takes over connections that speak HTTP; without it they are answered with 404.
    ///   - gaveUp: called once when the node cannot continue without a log directory that has failed: the
    ///     node is to be stopped then, by another thread.
    public init(
        _ configuration: BrokerConfiguration, fileSystem: any FileSystem, timeSource: any TimeSource,
        logger: Logger, appendQueue: (() throws(IOError) -> any AppendQueue)? = nil,
        http: (any HTTPHandler)? = nil, gaveUp: @escaping @Sendable () -> Void = {}
    ) throws(BrokerStartError) {
        self.configuration = configuration
        self.fileSystem = fileSystem
        self.timeSource = timeSource
        self.logger = logger
        self.gaveUp = gaveUp
        let group: LaneGroup
        do {
            group = try LaneGroup(
                configuration.laneSettings, longestFrame: configuration.transport.maximumFrameByteCount,
                timeSource: timeSource, log: logger)
        } catch {
            throw .system(error)
        }
        self.group = group
        do {
            store = try LogStore(
                configuration.logStore, fileSystem: fileSystem, timeSource: timeSource, logger: logger,
                newID: DirectoryFormat.newID)
        } catch {
            throw .directories(error)
        }
        resolver = NameResolver()
        let copier = ReplicaCopier(timeSource: timeSource)
        let settings = NodeSettings(
            configuration, copier: copier,
            hostLimits: HostLimits(group.lanes[0], resolver, logger), logger: logger)
        self.settings = settings
        Self.checkReplicaSelector(configuration, logger)
        controller = ControllerAccess(group.lanes)
        let lanes = BrokerLanes(group.lanes)
        self.lanes = lanes
        let shared = BrokerLane.Shared(
            controller: controller, accessPolicy: configuration.accessPolicy,
            quotaMeters: QuotaMeters(
                windowCount: configuration.settings[BrokerSettings.quotaWindows],
                windowSeconds: configuration.settings[BrokerSettings.quotaWindowSeconds]),
            copier: copier, workers: workers,
            telemetry: NodeTelemetry(configuration, clusterID: store.clusterID, logger))
        do throws(IOError) {
            for lane in group.lanes {
                let queue = try Self.makeQueue(for: lane, appendQueue, configuration, logger)
                lanes.add(
                    try Self.makeLane(lane, queue, lanes, shared, configuration, store, resolver, logger))
            }
        } catch {
            throw .system(error)
        }
        lanes.first.settingsChanged = { settings.update($0, $1) }
        let bootstrapWatch = BootstrapWatch(logger.named("broker"))
        let authentication = authentication
        let binding = ListenerBinding { (name, address) throws(IOError) in
            try Transport.Listener(
                ListenerConfiguration(
                    name: name, address: address, settings: configuration.transport, http: http,
                    tls: configuration.security.tls.listeners[name]?.keys),
                lanes: group, limits: settings.limits, log: logger
            ) { lane in
                RequestRouter(
                    broker: lanes.all[lane.index], listener: name, bootstrapWatch: bootstrapWatch,
                    authentication)
            }
        }
        listeners = try binding.bind(configuration.listeners)
    }

    private static func checkReplicaSelector(_ configuration: BrokerConfiguration, _ logger: Logger) {
        guard let name = configuration.settings[BrokerSettings.replicaSelector],
            ReplicaSelector(className: name) == nil
        else { return }
        logger.named("broker").log(
            .warn, "replica.selector.class not known, consumers read from the leader",
            [LogField("class", name)])
    }

    private static func makeQueue(
        for lane: Lane, _ given: (() throws(IOError) -> any AppendQueue)?,
        _ configuration: BrokerConfiguration, _ logger: Logger
    ) throws(IOError) -> any AppendQueue {
        if let given { return try given() }
        // Only the first lane logs what the kernel refuses.
        return try AppendQueues.make(configuration.appendQueue, log: lane.index == 0 ? logger : .silent)
    }

    private static func makeLane(
        _ lane: Lane, _ queue: any AppendQueue, _ lanes: BrokerLanes, _ shared: BrokerLane.Shared,
        _ configuration: BrokerConfiguration, _ store: LogStore, _ resolver: NameResolver, _ logger: Logger
    ) throws(IOError) -> BrokerLane {
        let logLane = LogLane(queue: queue, timeSource: lane.timeSource, seed: SystemRandom.seed())
        let logs = LogManager(store: store, lane: logLane)
        let core = LaneCore(
            configuration, clusterID: store.clusterID, lane: lane, logs: logs,
            replicas: ReplicaManager(
                logs: logs, logger: logger, throttles: shared.throttles, newID: DirectoryFormat.newID),
            peers: PeerLinks(
                lane, configuration.links.logging(to: logger),
                controllers: configuration.controllerLinks.logging(to: logger), resolver,
                seed: SystemRandom.seed()), topicNumbers: lanes.topicNumbers, logger: logger)
        let made = BrokerLane(core, logLane: logLane, siblings: lanes, shared)
        try made.attach()
        return made
    }

    // MARK: Start

    /// Learns the metadata, recovers the logs, and serves from then on.
    public func start() throws(BrokerStartError) {
        do {
            try group.start()
        } catch {
            throw .system(error)
        }
        do throws(ControllerError) {
            if let image = try startController() { begin(image) } else { joinCluster() }
        } catch {
            group.stop()
            joiner.finish()
            throw .metadata(error)
        }
        isolation = Isolation(lanes, fileSystem)
        lanes.first.perform { [self] lane in
            settings.updateConnectionLimits()
            isolation?.start()
            telemetry?.scheduleMetrics(of: self)
            DirectoryWatch(lane.core, controller, gaveUp: gaveUp).start()
            NodeTLSWatch(configuration.security.tls.sources, lane.core.lane, workers, logger).start()
        }
        for listener in listeners { listener.start() }
        lanes.first.perform { [authentication, configuration] lane in
            for tokens in configuration.security.tokens.values {
                _ = authentication.keys.load(tokens, for: nil, lane.core) {}
            }
        }
        warnAboutOpenListeners()
        if !configuration.security.tls.listeners.isEmpty {
            let names = configuration.security.tls.listeners.keys.sorted().joined(separator: ",")
            logger.log(.info, "TLS listeners started", [LogField("listeners", names)])
        }
    }

    private func warnAboutOpenListeners() {
        let open = listeners.filter {
            configuration.security.isOpen($0.name, at: $0.address.host)
        }
        if open.isEmpty { return }
        logger.log(
            .warn, "no authentication: every host that reaches this node may do everything",
            [
                LogField("listeners", open.map { "\($0.name)://\($0.address)" }.joined(separator: ",")),
                LogField("hint", "docs/security.md, or listen on 127.0.0.1"),
            ])
    }

    /// - Returns: the metadata, if this node decides alone; nil if it has to find other nodes first.
    private func startController() throws(ControllerError) -> MetadataImage? {
        let registration = registration
        let result: Result<MetadataImage?, ControllerError> = BlockingCall.wait { done in
            let isSent = lanes.first.perform { [self] lane in
                do throws(ControllerError) {
                    let feed = MetadataFeed(
                        lanes.all.map { lane in { news in lane.perform { $0.take(news) } } })
                    let host = try ControllerHost(
                        lane.core, feed: feed, endpoints: controllerEndpoints, workers: workers,
                        logger: logger)
                    controller.start(host)
                    try takeStartupUsers(host)
                    done(.success(try host.start(registering: registration)))
                } catch {
                    done(.failure(error))
                }
            }
            invariant(isSent, "the first lane has ended before the node has started")
        }
        return try result.get()
    }

    /// Nodes that use SASL authenticate each other before they have a quorum.
    private func takeStartupUsers(_ host: ControllerHost) throws(ControllerError) {
        if configuration.security.listeners.isEmpty { return }
        do throws(MetadataLogError) {
            let (credentials, end) = try host.controller.localCredentials()
            authentication.users.take(ScramUsers.Startup(credentials: credentials, endOffset: end))
        } catch {
            throw .log(error)
        }
    }

    /// Serves once the node is registered with the cluster and has its metadata, which may take until enough
    /// other nodes run.
    private func joinCluster() {
        guard configuration.roles.contains(.broker) else {
            // A controller without a broker has no logs to recover.
            return begin(MetadataImage())
        }
        var asked = registration
        // The broker is fenced until its logs are recovered, even if this node's controller decides about it.
        asked.isAlive = false
        controller.perform { [self, asked] host in
            host?.membership.join(asked) { [self] image in
                guard let image else { return }
                // Recovery takes long, and the lane has heartbeats to send meanwhile.
                let isSubmitted = try? joiner.submit { [self] in
                    begin(image)
                    controller.perform { $0?.membership.serve() }
                }
                if isSubmitted != true {
                    logger.log(.error, "logs not recovered: no thread is available")
                }
            }
        }
    }

    /// Recovers the logs that the node has according to `image`, and lets the lanes begin.
    private func begin(_ image: MetadataImage) {
        if configuration.accessPolicy == nil {
            let stored = [image.accessControl.summary, image.credentials.summary].compactMap(\.self)
            if !stored.isEmpty {
                logger.log(
                    .warn, "access control is not enforced: every client may do everything",
                    [LogField("stored", stored.joined(separator: ", "))])
            }
        }
        let recovered = Dictionary(grouping: recover(image)) {
            lanes.placement.lane(of: $0.opening.partition)
        }
        let done = WorkersDone(count: lanes.all.count + 1)
        let isSent = lanes.first.perform { [self] _ in
            let current = controller.host?.currentMetadata
            for lane in lanes.all {
                lane.perform { lane in
                    for one in recovered[lane.index] ?? [] { lane.adopt(one) }
                    if let current { lane.begin(image, thenTake: current) }
                    done.finishOne()
                }
            }
            // Follows on each lane behind what was submitted above.
            if let current { controller.host?.publish(since: current.image) }
            done.finishOne()
        }
        // The node was stopped before it had begun.
        if !isSent { return }
        done.wait()
        resumeMoves()
        startMaintenance()
        serving.store(true, ordering: .releasing)
    }

    private func recover(_ image: MetadataImage) -> [RecoveredPartition] {
        let values = configuration.settings
        // Asked for each partition, and parsed once for each topic.
        let known = Locked<[String: LogConfiguration]>([:])
        let directories = PartitionDirectories(image, nodeID: configuration.nodeID) { name, own in
            if let found = known.withLock({ $0[name] }) { return found }
            let count = image.topics[name]?.partitions.first?.replicas.count ?? 1
            let parsed = TopicSettingValues(broker: values, own: own, replicationFactor: max(count, 1))
                .logConfiguration
            known.withLock { $0[name] = parsed }
            return parsed
        }
        return store.recoverLogs(
            choosing: { directories.choice($0, $1) }, newID: DirectoryFormat.newID,
            run: { jobs in
                WorkerThreads.forEach(jobs.count, threads: jobs.count, name: "dmq-recovery") { jobs[$0]() }
            })
    }

    /// Continues moves between log directories that the last stop interrupted.
    private func resumeMoves() {
        for move in store.interruptedMoves {
            lanes.owner(of: move.partition).perform { lane in
                _ = lane.mover.move(move.partition, to: move.targetPath)
            }
        }
    }

    private func startMaintenance() {
        let cleaner =
            configuration.settings[BrokerSettings.cleanerEnabled]
            ? CleanerThreads(
                configuration: BrokerConfiguration.cleaner(configuration.settings), timeSource: timeSource,
                logger: logger
            ) { [unowned self] index in lanes.all[index].perform { $0.core.compact() } } : nil
        lanes.first.perform { [settings] lane in
            settings.cleaner = cleaner
            cleaner?.reconfigure(BrokerConfiguration.cleaner(lane.core.settings))
        }
        maintenance = lanes.all.map { lane in
            LaneMaintenance(lane, workers: workers)
        }
        for (lane, one) in zip(lanes.all, maintenance) {
            lane.perform { lane in
                lane.core.cleaner = cleaner?.cleaner
                one.start()
            }
        }
    }

    /// Wakes the lanes after the time source has jumped, and waits for the timers that are due. Not from a
    /// lane, and not while the node stops.
    public func fireDueTimers() {
        // Twice, because a lane may have read the clock for its current turn before the jump.
        for _ in 0..<2 {
            lanes.startAndWait { lane, done in lane.core.lane.schedule(afterMilliseconds: 0) { done() } }
        }
    }

    // MARK: Addresses

    private func port(ofListener name: String) -> UInt16? {
        listeners.first { $0.name == name }?.address.port
    }

    /// Where the other members of the quorum reach this node.
    private var controllerEndpoints: [KRaftVoter.Endpoint] {
        configuration.controllerEndpoint(hostName: Machine.hostName, port: port(ofListener:)).map {
            [KRaftVoter.Endpoint(name: $0.name, host: $0.address.host, port: $0.address.port)]
        } ?? []
    }

    /// The registration of this node's broker with the controller.
    private var registration: RegisterBroker {
        var command = RegisterBroker(
            brokerID: configuration.nodeID, incarnationID: DirectoryFormat.newID(),
            endpoints: configuration.endpoints(hostName: Machine.hostName, port: port(ofListener:)).map {
                NodeEndpoint(
                    name: $0.name, host: $0.address.host, port: $0.address.port,
                    securityProtocol: configuration.securityProtocol(of: $0.name).number)
            },
            rack: configuration.settings[BrokerSettings.rack],
            directories: store.onlineDirectories.compactMap(\.properties.directoryID), isAlive: true,
            wasShutDownCleanly: false)
        command.describeLastRun(store, configuration.settings)
        return command
    }

    // MARK: Stop

    /// Answers the requests in flight, closes the logs and marks the directories as shut down cleanly. Not
    /// from a lane.
    public func stop() {
        let brokerEpoch = BlockingCall.wait { done in
            controller.perform { done($0?.membership.epoch ?? -1) }
        }
        leaveCluster()
        for listener in listeners { listener.stopAccepting() }
        // Group members that wait for a rebalance would delay the end of their connections.
        lanes.performAndWait { $0.endCoordinators() }
        settings.cleaner?.stop()
        settings.copier.stop()
        workers.finish()
        telemetry?.finishEncoding()
        controller.writePortableSnapshot()
        group.stop(drainMilliseconds: configuration.drainMilliseconds)
        joiner.finish()
        // Before anything waits for a token issuer: a supervisor may kill a process that takes long to stop.
        store.markCleanShutdown(brokerEpoch: brokerEpoch)
        resolver.finish()
        authentication.keys.finish()
        telemetry?.exporter.finish()
    }

    /// Hands over what this node leads while it still answers requests (controlled shutdown).
    private func leaveCluster() {
        guard configuration.settings[BrokerSettings.controlledShutdown] else { return }
        lanes.startAndWait { $0.handover.begin($1) }
        let done = WorkersDone(count: 1)
        controller.perform { [configuration] host in
            guard let host else { return done.finishOne() }
            host.membership.leave(atMost: configuration.drainMilliseconds) {
                // The only voter has no successor.
                if !host.controller.isOnlyVoter { host.controller.resign() }
                done.finishOne()
            }
        }
        done.wait()
        lanes.startAndWait { $0.handover.awaitQuiet($1) }
    }
}
