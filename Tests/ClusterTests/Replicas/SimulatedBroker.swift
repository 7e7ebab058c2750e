import Base
import RecordFormat
import SimulationKit
import SystemIO

@testable import LogStorage
@testable import Replication

/// A machine: its disk outlives the processes on it.
final class SimulatedMachine {
    let id: Int32
    var disk: SimulatedDisk
    /// Nil while nothing runs on it.
    var broker: SimulatedBroker?
    /// The process stands still; what comes meanwhile is done afterwards.
    var isPaused = false
    var deferred: [() -> Void] = []

    init(id: Int32, disk: SimulatedDisk) {
        self.id = id
        self.disk = disk
    }
}

/// A broker process with one lane, without its network.
final class SimulatedBroker: CheckedBroker {
    let id: Int32
    let epoch: Int64
    let queue: SimulatedAppendQueue
    let lane: LogLane
    let logs: LogManager
    let replicas: ReplicaManager
    let store: LogStore
    unowned let simulation: ReplicationSimulation
    var sessions: [Int32: FetchSessionModel] = [:]
    var lastSessionID: Int32 = 0
    /// Fetches of followers that have something to read again.
    var woken: [ParkedFetch] = []
    /// How much of the controller's history it has applied.
    var appliedCount = 0
    /// Partitions whose coordinator runs.
    var coordinators: Set<TopicPartition> = []
    /// Produces that have no answer yet.
    var waitingProduceCount = 0
    private var isDiskScheduled = false
    private var effectTime: Duration?
    private(set) var isOver = false

    init(_ machine: SimulatedMachine, epoch: Int64, simulation: ReplicationSimulation) throws {
        id = machine.id
        self.epoch = epoch
        self.simulation = simulation
        let fileSystem = machine.disk.mount()
        var next = simulation.random.next()
        let newID = {
            next += 1
            return UniqueID(high: next, low: next)
        }
        let logger = Logger(component: "test", minimumLevel: .info, sink: simulation.sink)
        store = try LogStore(
            LogStoreConfiguration(directoryPaths: ["/data"]), fileSystem: fileSystem,
            timeSource: simulation.clock, logger: logger, newID: newID)
        queue = SimulatedAppendQueue(fileSystem, seed: simulation.random.next(), pace: simulation.pace)
        lane = LogLane(
            queue: queue, timeSource: simulation.clock,
            journals: Journals(options: .small(seed: next), makeRunner: SimulatedJobRunner.maker(queue)))
        logs = LogManager(store: store, lane: lane)
        let settings = LogConfiguration.simulated
        let recovered = store.recoverLogs(
            choosing: { _, topicID in .open(settings, topicID) }, newID: { UniqueID(high: 1, low: 1) },
            run: { jobs in jobs.forEach { $0() } })
        for one in recovered { try logs.adopt(one) }
        replicas = ReplicaManager(logs: logs, logger: logger, newID: newID)
        replicas.settings.maximumLag = ReplicationSimulation.maximumLag
        replicas.settings.fetchBackoff = .milliseconds(20)
        replicas.settings.proposalBackoff = .milliseconds(20)
    }

    func log(of partition: TopicPartition) -> PartitionLog? { logs[partition] }

    func replicas(with partition: TopicPartition) -> ReplicaManager { replicas }

    /// The process is gone.
    func end() {
        isOver = true
        logs.all.forEach { $0.abandon() }
    }

    // MARK: Turns

    /// Does something, then what a lane does at the end of each turn.
    func turn(_ body: () -> Void) {
        if isOver { return }
        body()
        lane.flush()
        while !woken.isEmpty {
            let fetches = woken
            woken = []
            for fetch in fetches { fetch.readAgain() }
        }
        simulation.plantClaims(self)
        if replicas.hasEffects { simulation.carryOut(replicas.takeEffects(now: simulation.now), of: self) }
        simulation.checker.look(at: self)
        scheduleDisk()
        scheduleEffects()
    }

    private func scheduleEffects() {
        guard let next = replicas.nextEffectTime, next != effectTime else { return }
        effectTime = next
        let wait = max(next - simulation.now, .zero) / .nanoseconds(1)
        simulation.schedule(self, after: UInt64(wait)) { [self] in
            effectTime = nil
            simulation.carryOut(replicas.takeEffects(now: simulation.now), of: self)
        }
    }

    private func scheduleDisk() {
        guard queue.pendingCount > 0, !isDiskScheduled else { return }
        isDiskScheduled = true
        simulation.schedule(self, after: simulation.random.next() % 400_000 + 20_000) { [self] in
            isDiskScheduled = false
            lane.poll(waitNanoseconds: 0)
        }
    }

    // MARK: Metadata

    /// Applies what the controller has decided up to `count`: all changes one by one, or only the last state.
    func follow(_ controller: ControllerModel, upTo count: Int, oneByOne: Bool) {
        guard count > appliedCount else { return }
        // A broker that has just started knows no earlier state.
        let oneByOne = oneByOne && appliedCount > 0
        replicas.takeBrokerEpochs(controller.usableEpochs)
        for number in (oneByOne ? appliedCount : count - 1)..<count {
            for (index, partition) in controller.history[number].enumerated() { apply(partition, index) }
        }
        appliedCount = count
    }

    private func apply(_ image: ControllerModel.Partition, _ index: Int) {
        let partition = ReplicationSimulation.partition(index)
        var settings = LogConfiguration.simulated
        settings.durability = image.durability
        let change = replicas.apply(
            PartitionAssignment(
                partition: partition, topicID: ReplicationSimulation.topicID, leader: image.leader,
                leaderEpoch: LeaderEpoch(image.leaderEpoch), partitionEpoch: image.partitionEpoch,
                replicas: image.replicas, inSyncReplicas: image.inSync,
                minimumInSyncReplicas: image.minimumInSync, settings: settings), nodeID: id)
        simulation.checker.note(change, at: self)
    }
}

extension LogConfiguration {
    /// Small segments, and records whose time is a number.
    static var simulated: LogConfiguration {
        var settings = LogConfiguration()
        settings.segmentByteCount = 8 << 10
        settings.segmentIndexByteCount = 4 << 10
        settings.fileDeleteDelayMilliseconds = 0
        settings.timestampAfterMaximumMilliseconds = .max
        settings.preallocatesSegments = false
        return settings
    }
}
