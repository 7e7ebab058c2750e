import Base
import ClusterMetadata
import LogStorage
import NodeLinks
import RaftController
import RecordFormat
import Replication
import Settings
import SimulationKit
import SystemIO

@testable import Broker
@testable import Transport

/// A node of the cluster with everything that a broker process has: controller, replicas, coordinators and
/// the handlers of all requests. Assembled and started as `BrokerNode` does it, but for the threads.
final class SimulatedNode: CheckedBroker, @unchecked Sendable {
    // @unchecked: everything runs on the thread of the simulation.

    let id: Int32
    let process: LaneProcess
    private unowned let simulation: ClusterSimulation
    private let server: SimulatedServer
    let store: LogStore
    private let lanes: BrokerLanes
    private let queues: [SimulatedAppendQueue]
    private let controller: ControllerAccess
    /// Has ended from the start: the lane itself does at once what would be handed to other threads.
    private let workers = BlockingWork(name: "simulated")
    private let cleaning: SimulatedCleaning
    private let logger: Logger
    private var maintenance: [LaneMaintenance] = []
    /// Lanes that have the node's metadata.
    private var begunLaneCount = 0
    private(set) var isServing = false
    private var awaitsRestart = false

    /// Nil when the node has stopped.
    var host: ControllerHost? { controller.host }
    var directoryID: DirectoryID? { directoryIDs.first }
    var directoryIDs: [DirectoryID] { store.directories.compactMap(\.properties.directoryID) }

    /// Opens the log directory.
    init(_ server: SimulatedServer, _ simulation: ClusterSimulation) throws {
        id = server.id
        self.server = server
        self.simulation = simulation
        let clock = server.clock
        logger = Logger(
            component: "broker", minimumLevel: .info, sink: NodeLogSink(server.id, simulation.trace))
        let values = try SettingValues.starting(file: nil, commandLine: simulation.settings(of: server.id))
            .values
        let paths = simulation.planner.directoryPaths
        let configuration = try BrokerConfiguration(values, directoryPaths: paths, coreCount: 1)
        let fileSystem = server.disk.mount()
        store = try LogStore(
            configuration.logStore, fileSystem: fileSystem, timeSource: clock, logger: logger,
            newID: DirectoryFormat.newID)
        // The operator mends a disk that fails at the start.
        if store.directories.count < paths.count { throw LogStoreError.allOffline(reason: "one is left out") }
        process = try LaneProcess(
            server.id, server.address, simulation, clock: clock, laneCount: server.laneCount)
        workers.finish()
        let copier = Self.copier(process, clock: clock)

        lanes = BrokerLanes(process.lanes)
        cleaning = SimulatedCleaning(
            BrokerConfiguration.cleaner(values), clock: clock, logger: logger, process, simulation)
        controller = ControllerAccess(process.lanes)
        let shared = BrokerLane.Shared(
            controller: controller, accessPolicy: configuration.accessPolicy,
            quotaMeters: QuotaMeters(windowCount: 11, windowSeconds: 1), copier: copier, workers: workers)
        var queues: [SimulatedAppendQueue] = []
        for lane in process.lanes {
            let queue = SimulatedAppendQueue(fileSystem, seed: SystemRandom.seed(), pace: server.pace)
            queues.append(queue)
            let logLane = LogLane(queue: queue, timeSource: clock, seed: SystemRandom.seed())
            let logs = LogManager(store: store, lane: logLane)
            let core = LaneCore(
                configuration, clusterID: store.clusterID, lane: lane, logs: logs,
                replicas: ReplicaManager(
                    logs: logs, logger: logger, throttles: shared.throttles, newID: DirectoryFormat.newID),
                peers: PeerLinks(lane, configuration.links, simulation.resolver, seed: SystemRandom.seed()),
                logger: logger)
            let broker = BrokerLane(core, logLane: logLane, siblings: lanes, shared)
            lanes.add(broker)
            try broker.attach()
        }
        self.queues = queues
        cleaning.hasOutcome = { [unowned lanes] index in lanes.all[index].perform { $0.core.compact() } }
        server.disk.beforeOperation = { [weak cleaning] operation, _ in
            if operation == .syncDirectory { cleaning?.interruptLane() }
        }
        listen(configuration, server.address)
        process.nextCompletion = { queues.compactMap(\.nextCompletionNanoseconds).min() }
        process.hasLostPower = { [disk = server.disk] in disk.hasLostPower }
        process.turnEnded = { [unowned self] in simulation.look(at: self) }
    }

    /// Its reads are events of the simulation.
    private static func copier(_ process: LaneProcess, clock: any TimeSource) -> ReplicaCopier {
        nonisolated(unsafe) weak let process = process
        return ReplicaCopier(timeSource: clock) { work in
            guard let simulation = process?.simulation else { return false }
            simulation.schedule(after: simulation.random.next() % 100_000_000) { process?.run(work) }
            return true
        }
    }

    private func listen(_ configuration: BrokerConfiguration, _ address: SocketAddress) {
        let limits = ConnectionLimits()
        let watch = BootstrapWatch(logger)
        let sides = lanes.all.map { broker in
            ListenerSide(
                broker.core.lane,
                ListenerConfiguration(name: "PLAINTEXT", address: address, settings: configuration.transport),
                limits, logger
            ) { [unowned broker] _ in
                RequestRouter(broker: broker, listener: "PLAINTEXT", bootstrapWatch: watch)
            }
        }
        var next = 0
        process.accept = { socket in
            let side = sides[next % sides.count]
            next += 1
            if limits.admit(socket.socketAddress.host, at: side.listenerName, now: side.lane.now) != nil {
                return
            }
            side.lane.connectionLoadChanged(by: 1)
            _ = side.lane.submit { side.begin(socket) }
        }
    }

    func setPace(_ pace: SimulatedAppendQueue.Pace) { for queue in queues { queue.pace = pace } }

    // MARK: Log directories

    func move(_ partition: TopicPartition, to path: String) {
        process.run { [lanes] in lanes.owner(of: partition).perform { _ = $0.mover.move(partition, to: path) }
        }
    }

    /// Has the operator restart a node that goes on without its second directory.
    /// - Returns: what is wrong: a directory has failed with an error that no fault of the disk causes.
    func checkDirectories() -> String? {
        guard let failure = store.directories.lazy.compactMap(\.directory.failure).first else { return nil }
        guard failure.errno == .inputOutput || failure.errno == .noSpace else {
            return "b\(id) has failed a healthy disk: \(failure)"
        }
        if store.directories.count > 1, !awaitsRestart {
            awaitsRestart = true
            simulation.schedule(after: simulation.random.next() % 1_000_000_000) { [weak self] in
                if let self, server.node === self { simulation.noteGivenUp(server) }
            }
        }
        return nil
    }

    /// Recovery counts all records of a log as synced, so none may be in the page cache only.
    private func checkRecovered(_ paths: [String]) {
        guard !server.isDamaged, !hasFailedDirectory, !server.disk.hasLostPower else { return }
        for file in server.disk.allPaths
        where file.hasSuffix(".log") && paths.contains(LogLayout.parent(of: file)) {
            if server.disk.showsLostBytes(file) {
                simulation.fail("b\(id) has recovered \(file) from the page cache")
            }
        }
    }

    // MARK: CheckedBroker

    func log(of partition: TopicPartition) -> PartitionLog? {
        lanes.owner(of: partition).core.logs[partition]
    }

    func replicas(with partition: TopicPartition) -> ReplicaManager {
        lanes.owner(of: partition).core.replicas
    }

    var leaders: [LeaderReplica] { lanes.all.flatMap(\.core.replicas.leaders) }

    // MARK: Start

    /// Joins the cluster, then recovers the logs and serves.
    func start() {
        process.run { [self] in
            do {
                let feed = MetadataFeed(
                    lanes.all.map { lane in { news in lane.perform { $0.take(news) } } })
                let address = process.address
                let host = try ControllerHost(
                    lanes.first.core, feed: feed,
                    endpoints: [.init(name: "PLAINTEXT", host: "\(address.host)", port: address.port)],
                    workers: workers, logger: logger)
                controller.start(host)
                DirectoryWatch(lanes.first.core, controller, gaveUp: gaveUp).start()
                var registration = self.registration
                registration.isAlive = false
                if try host.start(registering: registration) != nil {
                    return simulation.fail("node \(id) decides alone")
                }
                host.membership.join(registration) { [weak self] image in
                    guard let self, let image else { return }
                    // Recovery takes its time.
                    simulation.schedule(after: simulation.random.next() % 50_000_000) { [weak self] in
                        self?.process.run { [weak self] in self?.serve(image) }
                    }
                }
            } catch {
                simulation.noteStartFailure(of: server, "\(error)")
            }
        }
    }

    private var registration: RegisterBroker {
        var command = RegisterBroker(
            brokerID: id, incarnationID: DirectoryFormat.newID(),
            endpoints: [
                NodeEndpoint(
                    name: "PLAINTEXT", host: "\(process.address.host)", port: process.address.port)
            ],
            directories: store.onlineDirectories.compactMap(\.properties.directoryID), isAlive: true,
            wasShutDownCleanly: false)
        command.describeLastRun(store, lanes.first.core.configuration.settings)
        return command
    }

    private func serve(_ image: MetadataImage) {
        let values = lanes.first.core.configuration.settings
        let directories = PartitionDirectories(image, nodeID: id) { name, own in
            let count = image.topics[name]?.partitions.first?.replicas.count ?? 1
            return TopicSettingValues(broker: values, own: own, replicationFactor: max(count, 1))
                .logConfiguration
        }
        let recovered = store.recoverLogs(
            choosing: { directories.choice($0, $1) }, newID: DirectoryFormat.newID,
            run: { jobs in for job in jobs { job() } })
        checkRecovered(recovered.map(\.opening.path) + lanes.first.core.logs.all.map(\.path))
        let owners = Dictionary(grouping: recovered) { lanes.placement.lane(of: $0.opening.partition) }
        guard let current = host?.currentMetadata else { return }
        for lane in lanes.all {
            lane.core.lane.perform { [self] in
                for one in owners[lane.index] ?? [] { lane.adopt(one) }
                lane.begin(image, thenTake: current)
                begunLaneCount += 1
                if begunLaneCount < lanes.all.count { return }
                simulation.schedule(after: 0) { [weak self] in
                    guard let self else { return }
                    process.run(serveClients)
                }
            }
        }
        host?.publish(since: current.image)
    }

    private func serveClients() {
        for lane in lanes.all {
            lane.core.cleaner = cleaning.cleaner
            let one = LaneMaintenance(lane, workers: workers)
            maintenance.append(one)
            lane.core.lane.perform { one.start() }
        }
        host?.membership.serve()
        isServing = true
        if simulation.planner.hasBusyCleaner { cleaning.wakeLanesOften() }
        for interrupted in store.interruptedMoves {
            lanes.owner(of: interrupted.partition).perform {
                _ = $0.mover.move(interrupted.partition, to: interrupted.targetPath)
            }
        }
    }

    private var gaveUp: @Sendable () -> Void {
        // Called on the lane, which the simulation runs.
        nonisolated(unsafe) let (simulation, server) = (simulation, server)
        return { simulation.noteGivenUp(server) }
    }

    // MARK: End

    /// Hands over what the node leads, then closes its logs in order (controlled shutdown).
    func stop(_ done: @escaping () -> Void) {
        process.run { [self] in
            guard let host, isServing else { return done() }
            let brokerEpoch = host.membership.epoch
            host.membership.leave(atMost: 500) { [self] in
                host.controller.resign()
                // Not within the call of the membership that this ends.
                simulation.schedule(after: 1_000_000) { [self] in
                    if process.isOver { return }
                    process.run { [self] in
                        isServing = false
                        cleaning.stop()
                        for lane in lanes.all { lane.perform { $0.endCoordinators() } }
                    }
                    process.isPaused = true
                    // Each lane by itself, as at the end of its thread.
                    for lane in process.lanes { lane.ended() }
                    store.markCleanShutdown(brokerEpoch: brokerEpoch)
                    done()
                }
            }
        }
    }

    /// The process is gone, and has written nothing more.
    func end() {
        cleaning.stop()
        for lane in lanes.all { for log in lane.core.logs.all { log.abandon() } }
    }

    /// Frees everything, when the disk does not serve the process any more.
    func dismantle() {
        process.turnEnded = {}
        controller.stop()
        for lane in lanes.all {
            lane.core.peers.close()
            lane.endCoordinators()
            lane.endReplicas()
        }
        process.end()
    }
}

/// Puts the log lines of a node into the trace of the simulation.
private final class NodeLogSink: LogSink {
    private let id: Int32
    private let trace: SimulationTrace

    init(_ id: Int32, _ trace: SimulationTrace) {
        self.id = id
        self.trace = trace
    }

    func write(level: LogLevel, line: String) { trace.note("b\(id): \(line)") }
}
