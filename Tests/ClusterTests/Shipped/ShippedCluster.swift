import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import SimulationKit

@testable import Broker
@testable import BrokerCore

/// The product as shipped: four brokers with default time-outs, the balancer and the scrubber. The seed draws
/// the features in use, the faults, and what an operator does meanwhile.
///
/// The usual clients and checks have their own topics. Actions that change what a topic is, or that give
/// records up, are done to the topic of `TaskLedger`, which has the drawn features too.
final class ShippedCluster {
    enum Feature: CaseIterable {
        case transactions, compaction, queues, tiering, mirror, schemas, streams, zones
    }

    enum Action: CaseIterable {
        case addPartitions, recreateTopic, trimTopic, changeSettings, reassign, drainBroker, replaceBroker
        case electUncleanly, recoverQuorum, loseControllerOnSlowDisks, promote, reverse
    }

    let simulation: ClusterSimulation
    let features: [Feature]
    /// The actions that have taken effect.
    private(set) var reached: Set<Action> = []

    private let balanced: BalancedCluster
    private let tiered: TieredCluster?
    let relayed: RelayedCluster?
    private let mirrored: MirroredClusters?
    private let site: ClusterSite
    private let ledger: TaskLedger
    private let schemas: SchemaHistory?

    /// Faults that destroy data have simulations of their own: their plans protect only the usual topics.
    private static let faults: [ClusterFault] = [
        .kill, .stop, .pause, .losePower, .loseAllPower, .crashInChange, .isolate, .cutOneWay, .firewall,
        .flap,
        .delay, .reset, .slowDisk, .stallDisk, .hangDisk, .moveLeader, .loseResponses,
    ]

    /// Other simulations shorten these.
    private static let defaultSettings = [
        "broker.heartbeat.interval.ms", "broker.session.timeout.ms", "dmq.broker.silence.timeout.ms",
        "dmq.broker.probation.ms", "replica.lag.time.max.ms", "replica.fetch.wait.max.ms",
        "replica.fetch.backoff.ms",
        "replica.socket.timeout.ms", "offsets.commit.timeout.ms", "dmq.disk.timeout.ms",
    ]

    /// Work that takes minutes or days to become due must happen within a run.
    private static let intervals: [String: String?] = [
        "dmq.scrub.interval.ms": "10000", "log.cleaner.backoff.ms": "1000", "log.roll.ms": "2000",
        "log.flush.offset.checkpoint.interval.ms": "3000", "log.retention.check.interval.ms": "2000",
        "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
        "remote.log.manager.task.interval.ms": "400", "dmq.remote.upload.interval.ms": "1500",
        "dmq.remote.sweep.interval.ms": "2000", "dmq.remote.describe.interval.ms": "3000",
        "group.share.record.lock.duration.ms": "\(QueueHistory.lockMilliseconds)",
        "group.share.delivery.count.limit": "10", "share.coordinator.state.topic.num.partitions": "1",
        "share.coordinator.snapshot.update.records.per.snapshot": "20", "default.replication.factor": "3",
    ]

    /// - Parameter hasLaterFeatures: false replays a seed from before the last three features.
    init(seed: UInt64, hasLaterFeatures: Bool = true) throws {
        var random = SeededGenerator(seed: seed ^ 0x5419)
        let features = Feature.allCases.filter {
            if $0 == .schemas { return hasLaterFeatures && seed % 4 >= 2 }
            if $0 == .streams { return hasLaterFeatures && seed % 3 == 1 }
            if $0 == .zones { return hasLaterFeatures && seed % 5 < 3 }
            return random.chance($0 == .queues ? 4 : $0 == .mirror ? 2 : 3, in: 6)
        }
        var faults = Self.faults.filter { _ in random.chance(1, in: 2) }
        if features.contains(.compaction) { faults.append(.deleteKeys) }
        let simulation = try ClusterSimulation(seed: seed, faults: faults, serverCount: 4)
        let client = try SimulatedClient(150, simulation)
        self.simulation = simulation
        self.features = features
        schemas = features.contains(.schemas) ? SchemaHistory(simulation) : nil
        balanced = BalancedCluster(simulation, [:])
        tiered = features.contains(.tiering) ? TieredCluster(simulation) : nil
        mirrored = features.contains(.mirror) ? MirroredClusters(simulation, client: client) : nil
        relayed = features.contains(.zones) ? RelayedCluster(simulation) : nil
        site = ClusterSite(servers: simulation.servers, client: client, mirrorName: "t", topic: "tasks")
        ledger = TaskLedger(
            features, isTiered: tiered != nil && (!features.contains(.compaction) || seed % 2 == 0))

        simulation.visitor = client
        simulation.hasFewClients = !features.contains(.transactions)
        simulation.settleMilliseconds = 200_000
        simulation.planner.levels = .defaults
        simulation.planner.intervalMilliseconds = 1000 + random.next() % 2000
        mirrored?.faultMilliseconds = 6000
        simulation.settingChanges.merge(Self.intervals) { $1 }
        for name in Self.defaultSettings { simulation.settingChanges.updateValue(nil, forKey: name) }
        simulation.operate = { [unowned self] in try operate() }
        let application =
            features.contains(.streams) ? StreamsApplication(simulation, alsoReading: site.topic) : nil
        simulation.makeMoreClients = { [unowned simulation, schemas] in
            var others: [SimulatedClient] = try application?.makeMembers() ?? []
            if let schemas { others.append(try SchemaWriter(160, simulation, schemas)) }
            guard features.contains(.queues) else { return others }
            let history = QueueHistory(simulation)
            let owner: SimulatedClient = try QueueOwner(140, simulation, history)
            let workers: [SimulatedClient] = try [141, 142].map { try QueueWorker($0, simulation, history) }
            return [owner] + workers + others
        }
    }

    /// - Returns: what was found wrong.
    func run() -> String? {
        if let mirrored {
            _ = mirrored.run(milliseconds: 700, finish)
        } else {
            _ = simulation.run(faultMilliseconds: 700, then: finish)
        }
        return simulation.failure
    }

    private var copy: ClusterSite? {
        mirrored.map {
            ClusterSite(
                servers: $0.second.servers, client: site.client, mirrorName: site.mirrorName,
                topic: site.topic)
        }
    }

    private func operate() throws {
        for client in simulation.clients where !(client is GroupMember || client is StreamsThread) {
            client.slowness = client is QueueWorker ? 3 : 10
        }
        try ledger.begin(at: site)
        if schemas != nil {
            try site.set(
                ["confluent.value.schema.validation": "true", "dmq.schema.validation.action": "count"],
                of: ClusterSimulation.topic)
        }
        if let copy { try copy.order(copy.request(.create, from: site)) }
        let actions = OperatorActions(site: site, copy: copy, ledger: ledger, balanced: balanced)
        let drawn = Action.allCases.filter { $0 != .promote && $0 != .reverse }.shuffled(
            using: &simulation.random)
        for action in drawn.prefix(2) {
            if relayed != nil { try actions.changeZoneSettings() }
            simulation.trace.note("the operator begins: \(action)")
            if try actions.perform(action) { reached.insert(action) }
            try ledger.write(at: site)
            if simulation.random.chance(1, in: 2) { try ledger.work(at: site) }
        }
        // These tasks wait during a promotion.
        try ledger.write(at: site)
    }

    private func finish() throws {
        relayed?.expectCleanBucket()
        try schemas?.check(at: site)
        guard let mirrored, let copy else { return try ledger.check(at: site) }
        try promoteTasks(copy)
        var ends = try mirrored.promote(mirrored.second, from: mirrored.first)
        var taskEnds = try copy.awaitStage(.promoted)
        try ledger.check(at: copy)
        reached.insert(.promote)
        guard simulation.random.chance(1, in: 2) else { return }

        simulation.trace.note("the operator begins: reverse")
        try ledger.write(at: copy)
        try ledger.leave(at: site)
        if tiered != nil {
            // A tiered topic cannot follow. Without its objects it lacks its beginning, and is copied anew.
            for topic in [site.topic, ClusterSimulation.topic] {
                try site.set(
                    ["remote.storage.enable": "false", "remote.log.delete.on.disable": "true"], of: topic)
            }
            (ends, taskEnds) = (ends.map { _ in .zero }, taskEnds.map { _ in .zero })
        }
        try site.follow(copy, at: taskEnds, generation: 1)
        try mirrored.reverse(mirrored.first, to: mirrored.second, at: ends, generation: 1)
        try promoteTasks(site)
        try mirrored.promote(mirrored.first, from: mirrored.second)
        try site.awaitStage(.promoted)
        try ledger.check(at: site)
        reached.insert(.reverse)
    }

    private func promoteTasks(_ target: ClusterSite) throws {
        simulation.trace.note("the operator begins: promote")
        try target.awaitStage(.following)
        try target.order(target.request(.promote))
    }
}
