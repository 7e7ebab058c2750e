import Base
import KafkaProtocol
import Mirror
import RecordFormat

@testable import Broker
@testable import BrokerCore
@testable import Replication

/// The usual simulated cluster with its clients and faults, and a second one that mirrors it. The second has
/// faults of its own, loses its way to the first, and crashes whenever its topic enters another stage.
final class MirroredClusters {
    /// Each must be found by the checks.
    enum Bug: CaseIterable { case skipsRecords, losesOffsets, acceptsWrites }

    let simulation: ClusterSimulation
    let first: ClusterSite
    let second: ClusterSite
    private var stages: [MirrorStage?] = [nil, nil]
    private let hasFaults: Bool
    /// The longest time between two faults of the second cluster.
    var faultMilliseconds = 600
    /// The markers that promotions have appended.
    private(set) var abortedCount: Int64 = 0

    private static let millisecond: UInt64 = 1_000_000
    private static let partitions = 0..<Int32(ClusterSimulation.partitionCount)
    private static let sourceFaults: [ClusterFault] = [
        .kill, .stop, .pause, .losePower, .isolate, .delay, .reset, .moveLeader, .deleteRecords,
    ]

    convenience init(seed: UInt64, bug: Bug? = nil) throws {
        let simulation = try ClusterSimulation(
            seed: seed, faults: bug == nil ? Self.sourceFaults : [], serverCount: 3)
        simulation.hasFewClients = bug != nil
        simulation.settingChanges = [
            "dmq.mirror.metadata.interval.ms": "300", "dmq.mirror.offsets.interval.ms": "100",
            "dmq.mirror.promotion.quiet.ms": "200", "dmq.mirror.request.timeout.ms": "3000",
            "default.replication.factor": "3",
        ]
        try self.init(simulation, client: SimulatedClient(130, simulation), bug: bug)
    }

    init(_ simulation: ClusterSimulation, client: SimulatedClient, bug: Bug? = nil) {
        hasFaults = bug == nil
        self.simulation = simulation
        for id: Int32 in 11...13 {
            let server = SimulatedServer(
                id, simulation.clock,
                laneCount: simulation.servers[Int(id) % simulation.servers.count].laneCount,
                &simulation.random)
            simulation.secondCluster.append(server)
        }
        simulation.visitor = client
        first = ClusterSite(servers: simulation.servers, client: client)
        second = ClusterSite(servers: simulation.secondCluster, client: client)
        if let bug { plant(bug) }
    }

    /// - Parameter ending: runs when the clients of the first cluster are done.
    /// - Returns: what was found wrong, with the end of the trace.
    func run(milliseconds: UInt64, _ ending: @escaping () throws -> Void) -> String? {
        simulation.schedule(after: 0) { [self] in
            for server in second.servers { simulation.start(server) }
            orderInBackground(second.request(.create, from: first))
            if hasFaults { crashAtStages() }
        }
        if hasFaults { simulation.schedule(after: 1_200 * Self.millisecond, disturb) }
        return simulation.run(faultMilliseconds: milliseconds, then: ending).map { failure in
            "seed \(simulation.seed): \(failure)\n" + simulation.trace.all.suffix(80).joined(separator: "\n")
        }
    }

    private func orderInBackground(_ request: ManageMirrorRequest) {
        second.client.process.run { [second] in second.keepAsking(request, 0) { $0.body.errorCode == .none } }
    }

    /// Fails over while the clients write: when a transaction is open in the copy, or else at the end of the
    /// faults.
    func failOverUnderLoad(after milliseconds: UInt64) {
        simulation.schedule(after: milliseconds * Self.millisecond) { [self] in
            let leaders = second.servers.compactMap(\.node).flatMap(\.leaders).filter(\.assignment.isMirrored)
            guard leaders.contains(where: { simulation.isCalm || $0.log.openTransactionCount > 0 }) else {
                return failOverUnderLoad(after: 5)
            }
            separate(forMilliseconds: 1_500)
            orderInBackground(second.request(.failOver))
        }
    }

    // MARK: Faults

    private func draw(_ limit: Int) -> Int { Int(simulation.random.next() % UInt64(limit)) }

    private func disturb() {
        if simulation.isCalm { return }
        let server = second.servers[draw(3)]
        switch draw(6) {
        case 0: simulation.crash(server, losesPower: draw(2) == 0)
        case 1: simulation.stopInOrder(server)
        case 2: simulation.planner.pause(server)
        case 3: separate(forMilliseconds: UInt64(draw(600)))
        default:
            let (partition, lane) = (
                TopicPartition(topic: ClusterSimulation.topic, partition: Int32(draw(3))), draw(2)
            )
            if let node = server.node, node.isServing {
                node.process.run { node.lanes.first.moveToLane(partition, lane) }
            }
        }
        simulation.schedule(after: UInt64(draw(faultMilliseconds)) * Self.millisecond, disturb)
    }

    private func separate(forMilliseconds time: UInt64) {
        simulation.trace.note("the clusters are cut off from each other")
        for one in first.servers {
            for other in second.servers { simulation.network.cuts.cutBothWays(one.id, other.id) }
        }
        simulation.schedule(after: time * Self.millisecond) { [self] in simulation.network.cuts.heal() }
    }

    /// The first server is the supervisor, and gets half of the crashes.
    private func crashAtStages() {
        for (index, site) in [first, second].enumerated() {
            guard let stage = site.mirror?.topics.first?.stage,
                let before = exchange(&stages[index], with: stage), before != stage
            else { continue }
            simulation.trace.note("cluster \(index + 1) is in the stage \(stage)")
            simulation.crash(site.servers[draw(4) % 3], losesPower: draw(2) == 0)
        }
        simulation.schedule(after: UInt64(1 + draw(40)) * Self.millisecond, crashAtStages)
    }

    private func plant(_ bug: Bug) {
        simulation.network.tamper = { [unowned self] connection, bytes in
            if bug == .acceptsWrites {
                for leader in second.servers.compactMap(\.node).flatMap(\.leaders) {
                    leader.assignment.isMirrored = false
                }
            }
            guard (11...13).contains(connection.hosts[0]), connection.hosts[1] < 11 else { return bytes }
            return (try? Self.tampered(Array(bytes.dropFirst(4)), bug)) ?? bytes
        }
    }

    private static func tampered(_ frame: [UInt8], _ bug: Bug) throws -> [UInt8]? {
        let parsed = try RequestFrame(parsing: frame.span.bytes)
        func encoded(_ request: some RequestMessage) throws -> [UInt8] {
            var writer = MessageWriter()
            try writer.writeRequest(
                request, version: parsed.header.apiVersion, correlationID: parsed.header.correlationID,
                clientID: "")
            return writer.bytes
        }
        if bug == .losesOffsets, parsed.apiKey == .offsetFetch { return try encoded(OffsetFetchRequest()) }
        guard bug == .skipsRecords, parsed.apiKey == .fetch else { return nil }
        var request = try parsed.decode(FetchRequest.self, from: frame.span.bytes)
        guard request.topics.first?.partitions.first?.fetchOffset == .zero else { return nil }
        request.topics[0].partitions[0].fetchOffset = Offset(12)
        return try encoded(request)
    }

    // MARK: Steps and checks

    func check(_ isRight: Bool, _ message: @autoclosure () -> String) throws {
        if !isRight { throw ClusterSite.Failure(description: message()) }
    }

    /// Waits for the promotion. Every replica then has the source's batches up to the end of the copy, and
    /// behind it only the markers that close all transactions.
    /// - Returns: the ends of the copy.
    func checkPromoted(_ target: ClusterSite, from source: ClusterSite) throws -> [Offset] {
        let ends = try target.awaitStage(.promoted)
        simulation.run(milliseconds: 1_000)
        for (partition, end) in zip(Self.partitions, ends) {
            let starts = [try source.offset(-2, partition), try target.offset(-2, partition)]
            let deleted = Offset(simulation.history.deletedEnd[Int(partition)])
            try check(starts[1] <= max(starts[0], deleted), "the copy of \(partition) lacks its beginning")
            let shared = min(max(starts[0], starts[1], deleted), end)..<end
            let original = try source.batches(partition, shared)
            let replicas = target.image?.topics[target.topic]?.partitions[Int(partition)].replicas ?? []
            for server in target.servers where replicas.contains(server.id) {
                try check(
                    try target.batches(partition, shared, at: server.id) == original,
                    "the copy differs: \(partition) on b\(server.id)")
            }
            let latest = try target.offset(-1, partition)
            abortedCount += latest - end
            try check(
                latest >= end
                    && (try target.batches(partition, end..<latest)).allSatisfy(\.attributes.isControl),
                "\(partition) does not end at \(end)")
            try check(
                try target.offset(-1, partition, isCommitted: true) == latest,
                "a transaction hangs in \(partition)")
        }
        try check(
            zip(try target.committedOffsets(), ends).allSatisfy { $0 <= $1 }, "the group is beyond the copy")
        return ends
    }

    @discardableResult
    func promote(_ target: ClusterSite, from source: ClusterSite) throws -> [Offset] {
        try target.awaitStage(.following)
        try check(try target.write(as: 7_000).code == .policyViolation, "the copy is writable")
        try target.order(second.request(.promote))
        let ends = try checkPromoted(target, from: source)
        try check(
            try Self.partitions.map { try source.offset(-1, $0) } == ends, "the promotion has lost records")
        let offsets = zip(try source.committedOffsets(), try target.committedOffsets())
        try check(offsets.allSatisfy { $0 < .zero || $0 == $1 }, "the group does not continue where it was")
        return ends
    }

    /// Writes to the new source, and makes the former one follow it.
    func reverse(_ former: ClusterSite, to source: ClusterSite, at ends: [Offset], generation: Int64) throws {
        let next = try source.offset(-1, 0)
        try check(
            try source.write(as: 8_000 + generation) == (ErrorCode.none, next),
            "a write does not get the next offset")
        try former.follow(source, at: ends, generation: generation) {
            try former.limitCommittedOffsets(to: ends)
        }
    }
}
