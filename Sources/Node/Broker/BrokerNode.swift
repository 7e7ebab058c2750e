public import Base
@_exported public import BrokerCore
internal import ClusterMetadata
internal import LogStorage
internal import NodeLinks
internal import RaftController
internal import Settings
public import SystemIO
public import Transport

/// A node in a process: runs a `NodeAssembly` on threads, behind listeners, and stops it.
///
///     let node = try BrokerNode(configuration, ...)
///     try node.start()
///     ...
///     node.stop()
public final class BrokerNode: @unchecked Sendable {
    // @unchecked: all properties are constants; one thread at a time starts and stops the node.

    public let configuration: BrokerConfiguration
    public let listeners: [Transport.Listener]
    private let assembly: NodeAssembly
    private let group: LaneGroup
    private let logger: Logger
    private let gaveUp: @Sendable () -> Void
    private let resolver: NameResolver
    private let workers: BlockingWork
    /// Paces the monitors of disks, which run on `workers`.
    private let monitorPause: Pause
    private let laneWatch: LaneWatch
    /// Nil if compaction is switched off.
    private let cleaner: CleanerThreads?
    /// Recovers the logs of a node that has joined its cluster.
    private let joiner = WorkerThreads(limit: 1, name: "dmq-join")

    var lanes: BrokerLanes { assembly.lanes }
    var controller: ControllerAccess { assembly.controller }
    var settings: NodeSettings { assembly.settings }
    var authentication: AuthenticationGate.Shared { assembly.authentication }

    public var clusterID: String { assembly.store.clusterID }

    /// Whether the node checks the permissions of clients.
    public var hasAuthorizer: Bool { configuration.accessPolicy != nil }

    /// Whether clients are answered: not while the node waits for its cluster, or recovers its logs.
    public var isServing: Bool { assembly.isServing }

    /// Opens the log directories and binds the ports, so that problems show at once. Nothing is served before
    /// `start`.
    /// - Parameters:
    ///   - appendQueue: makes the queue through which a lane writes to `fileSystem`; nil: what the settings
    ///     say, for a file system of the kernel.
    ///   - http: takes over connections that speak HTTP; without it they are answered with 404.
    ///   - gaveUp: called once when the node cannot continue without a log directory that has failed: the
    ///     node is to be stopped then, by another thread.
    public convenience init(
        _ configuration: BrokerConfiguration, fileSystem: any FileSystem, timeSource: any TimeSource,
        logger: Logger, appendQueue: (() throws(IOError) -> any AppendQueue)? = nil,
        http: (any HTTPHandler)? = nil, gaveUp: @escaping @Sendable () -> Void = {}
    ) throws(BrokerStartError) {
        try self.init(
            configuration, services: NodeAssembly.services, fileSystem: fileSystem, timeSource: timeSource,
            logger: logger, appendQueue: appendQueue, http: http, gaveUp: gaveUp)
    }

    /// The same with other services than the usual ones.
    init(
        _ configuration: BrokerConfiguration, services: [any LaneService.Type], fileSystem: any FileSystem,
        timeSource: any TimeSource, logger: Logger,
        appendQueue: (() throws(IOError) -> any AppendQueue)? = nil, http: (any HTTPHandler)? = nil,
        gaveUp: @escaping @Sendable () -> Void = {}
    ) throws(BrokerStartError) {
        self.configuration = configuration
        self.logger = logger
        self.gaveUp = gaveUp
        let resources: [(any Sendable)?] = try services.map { service throws(BrokerStartError) in
            try service.openResource(configuration, logger: logger)
        }
        do {
            group = try LaneGroup(
                configuration.laneSettings, timeSource: timeSource, log: logger)
        } catch {
            throw .system(error)
        }
        let (workers, monitorPause) = (BlockingWork(name: "dmq-disk"), Pause())
        let queues = NodeAppendQueues(
            configuration.appendQueue, laneCount: group.lanes.count, paths: configuration.allDirectoryPaths)
        let platform = NodeAssembly.Platform(
            lanes: group.lanes, fileSystem: fileSystem,
            makeAppendQueue: { lane throws(IOError) in
                let queue = try Self.makeQueue(for: lane, appendQueue, queues, logger)
                return Self.disturbed(queue, of: lane, fileSystem)
            },
            workers: workers, diskThreads: .on(workers, monitorPause),
            copier: ReplicaCopier(timeSource: timeSource), resolver: NameResolver(),
            runJobs: { jobs in
                WorkerThreads.forEach(jobs.count, threads: jobs.count, name: "dmq-recovery") { jobs[$0]() }
            }, journals: Journals(tailByteCount: configuration.memory.tailByteCount),
            resources: resources.compactMap { $0 })
        self.workers = workers
        self.monitorPause = monitorPause
        resolver = platform.resolver
        assembly = try NodeAssembly(configuration, on: platform, services: services, logger: logger)
        do { laneWatch = try LaneWatch(assembly.lanes) } catch { throw .system(error) }
        Self.checkReplicaSelector(configuration, logger)
        Self.checkLoginOptions(configuration, logger)
        listeners = try Self.bindListeners(of: assembly, group, http, logger)
        cleaner = Self.makeCleaner(for: assembly, timeSource, logger)
        assembly.settings.cleaner = cleaner
    }

    private static func checkReplicaSelector(_ configuration: BrokerConfiguration, _ logger: Logger) {
        guard let name = configuration.settings[BrokerSettings.replicaSelector],
            ReplicaSelector(className: name) == nil
        else { return }
        logger.named("broker").log(
            .warn, "replica.selector.class not known, consumers read from the leader",
            [LogField("class", name)])
    }

    private static func checkLoginOptions(_ configuration: BrokerConfiguration, _ logger: Logger) {
        for mistake in configuration.security.mistakes {
            logger.named("broker").log(.warn, "logins will fail", [LogField("reason", mistake)])
        }
        for (name, advice) in configuration.security.unusedOptions.sorted(by: { $0.key < $1.key }) {
            logger.named("broker").log(
                .warn, "login options are ignored", [LogField("setting", name), LogField("hint", advice)])
        }
    }

    private static func makeQueue(
        for lane: Lane, _ given: (() throws(IOError) -> any AppendQueue)?,
        _ queues: NodeAppendQueues, _ logger: Logger
    ) throws(IOError) -> any AppendQueue {
        if let given { return try given() }
        // Only the first lane logs what the kernel refuses.
        return try queues.make(log: lane.index == 0 ? logger : .silent)
    }

    /// Applies the faults that are injected into `fileSystem`, if it has any, to a lane's queue too.
    private static func disturbed(
        _ queue: any AppendQueue, of lane: Lane, _ fileSystem: any FileSystem
    ) -> any AppendQueue {
        // Its threads wait in the disturbed files, as they would in the kernel.
        if queue is EpollAppendQueue { return queue }
        guard let disk = (fileSystem as? PosixFileSystem)?.disturbed else { return queue }
        return DisturbedAppendQueue(queue, disk) { [unowned lane] reminder in
            lane.schedule(afterMilliseconds: DisturbedDisk.retryMilliseconds, reminder)
        }
    }

    private static func bindListeners(
        of assembly: NodeAssembly, _ group: LaneGroup, _ http: (any HTTPHandler)?, _ logger: Logger
    ) throws(BrokerStartError) -> [Transport.Listener] {
        let configuration = assembly.configuration
        let binding = ListenerBinding { (name, address) throws(IOError) in
            try Transport.Listener(
                ListenerConfiguration(
                    name: name, address: address, settings: configuration.transport, http: http,
                    tls: configuration.security.tls.listeners[name]?.keys),
                lanes: group, limits: assembly.settings.limits, log: logger,
                makeHandler: assembly.routers(listener: name))
        }
        return try binding.bind(configuration.listeners)
    }

    /// Its threads start with the first log that needs compaction.
    private static func makeCleaner(
        for assembly: NodeAssembly, _ timeSource: any TimeSource, _ logger: Logger
    ) -> CleanerThreads? {
        let settings = assembly.configuration.settings
        guard settings[BrokerSettings.cleanerEnabled] else { return nil }
        return CleanerThreads(
            configuration: assembly.configuration.cleaner(settings), timeSource: timeSource, logger: logger
        ) { [unowned assembly] index in assembly.compact(onLane: index) }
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
            if let image = try startAssembly() {
                BlockingCall.wait { done in recoverAndServe(image) { done(()) } }
            }
        } catch {
            group.stop()
            joiner.finish()
            // The start with corrected settings must not look like one after a crash.
            if case .refused = error { assembly.closeDirectories(brokerEpoch: -1) }
            throw .metadata(error)
        }
        laneWatch.start()
        for listener in listeners { listener.start() }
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
                LogField("hint", "docs/reference/security.md, or listen on 127.0.0.1"),
            ])
    }

    /// - Returns: the metadata, if the node needs no other node for them. Otherwise it serves later, when it
    ///   has joined its cluster.
    private func startAssembly() throws(ControllerError) -> MetadataImage? {
        let ports = Dictionary(listeners.map { ($0.name, $0.address.port) }) { first, _ in first }
        try onFirstLane { [self] done throws(ControllerError) in
            try assembly.prepare(ports: ports) { done(()) }
        }
        return try onFirstLane { [self] done throws(ControllerError) in
            done(try assembly.start(ports: ports, gaveUp: gaveUp) { [self] in joined($0) })
        }
    }

    /// Runs a step of the start, and waits until it reports its result.
    private func onFirstLane<Value: Sendable>(
        _ step: @escaping @Sendable (@escaping (Value) -> Void) throws(ControllerError) -> Void
    ) throws(ControllerError) -> Value {
        let result: Result<Value, ControllerError> = BlockingCall.wait { done in
            let isSent = lanes.first.perform { _ in
                do throws(ControllerError) {
                    try step { done(.success($0)) }
                } catch {
                    done(.failure(error))
                }
            }
            invariant(isSent, "the first lane has ended before the node has started")
        }
        return try result.get()
    }

    /// Recovery takes long, and the first lane has heartbeats to send meanwhile.
    private func joined(_ image: MetadataImage) {
        let isSubmitted = try? joiner.submit { [self] in recoverAndServe(image) {} }
        if isSubmitted != true { logger.log(.error, "logs not recovered: no thread is available") }
    }

    /// Not from a lane.
    /// - Parameter done: called when all lanes serve; not if the node stops before.
    private func recoverAndServe(_ image: MetadataImage, done: @escaping @Sendable () -> Void) {
        warnAboutUnenforcedAccessControl(image)
        warnAboutVanishedSettings(image)
        let recovered = assembly.recoverLogs(image)
        lanes.first.perform { [self] _ in
            assembly.serve(recovered, image, cleaner: cleaner?.cleaner, done: done)
        }
    }

    private func warnAboutUnenforcedAccessControl(_ image: MetadataImage) {
        if hasAuthorizer { return }
        let stored = [image.accessControl.summary, image.credentials.summary].compactMap(\.self)
        if stored.isEmpty { return }
        logger.log(
            .warn, "access control is not enforced: every client may do everything",
            [LogField("stored", stored.joined(separator: ", "))])
    }

    private func warnAboutVanishedSettings(_ image: MetadataImage) {
        let nodeID: Int32 = configuration.nodeID
        let settings = configuration.settings.overridden(by: image, nodeID: nodeID)
        for (name, value) in BrokerDefaults.vanished(from: settings, of: image.brokers[nodeID]) {
            logger.log(
                .warn, "setting is missing: its last value stays until another one is set",
                [LogField("setting", name), LogField("value", value)])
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

    /// Returns to the kernel the memory that was not needed since the last call. Not from a lane.
    public func releaseIdleMemory() {
        group.releaseIdleBuffers()
        ProcessHeap.releaseFreePages()
    }

    // MARK: Stop

    /// Answers the requests in flight, closes the logs and marks the directories as shut down cleanly. Not
    /// from a lane.
    public func stop() {
        let brokerEpoch = BlockingCall.wait { done in
            controller.perform { done($0?.membership.epoch ?? -1) }
        }
        if configuration.settings[BrokerSettings.controlledShutdown] {
            BlockingCall.wait { done in
                assembly.leaveCluster(atMost: configuration.drainMilliseconds) { done(()) }
            }
        }
        controller.perform { $0?.stopWatchingPeers() }
        for listener in listeners { listener.stopAccepting() }
        // Requests that wait in a service, such as for a rebalance, would delay the end of their connections.
        lanes.performAndWait { $0.endServices() }
        cleaner?.stop()
        settings.copier.stop()
        laneWatch.stop()
        monitorPause.end()
        workers.finish()
        let serviceThreads = lanes.first.services.compactMap { $0.threads }
        for threads in serviceThreads { threads.finishBeforeLanes() }
        lanes.startAndWait { lane, done in lane.handover.end(done) }
        controller.writePortableSnapshot()
        group.stop(drainMilliseconds: configuration.drainMilliseconds)
        joiner.finish()
        // Before anything waits for a token issuer: a supervisor may kill a process that takes long to stop.
        assembly.closeDirectories(brokerEpoch: brokerEpoch)
        resolver.finish()
        authentication.workers.finish()
        for threads in serviceThreads { threads.finishAfterLanes() }
    }
}
