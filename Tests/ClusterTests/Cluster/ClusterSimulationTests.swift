import CStableHashing
import LogStorage
import SimulationSeeds
import Testing

@testable import Broker
@testable import BrokerCore
@testable import Replication

@Suite("Whole nodes under faults")
struct ClusterSimulationTests {
    @Test("no acknowledged record, transaction or committed offset is lost, and none is seen twice")
    func allFaults() throws {
        try run(Seeds.range(debug: 1, release: 6), faultMilliseconds: 3000)
    }

    @Test("nor with one kind of fault alone", arguments: ClusterFault.allCases)
    func oneFault(_ fault: ClusterFault) throws {
        try run(
            Seeds.range(1, cost: UInt64(ClusterFault.allCases.count)), [fault],
            faultMilliseconds: 1500)
    }

    @Test("nor when producers lose responses at restarts, or write to partitions that are just being made")
    func retries() throws {
        let seeds = Seeds.range(debug: 1, release: 4, cost: 10)
        try run(seeds, [.stop, .kill, .loseResponses, .addPartitions], faultMilliseconds: 3000)
    }

    private func run(
        _ seeds: Range<UInt64>, _ faults: [ClusterFault]? = nil, faultMilliseconds: UInt64
    ) throws {
        var broken: [String] = []
        var counts = (acknowledged: 0, committed: 0, consumed: 0, loaded: 0)
        for seed in seeds where broken.count < 3 {
            let simulation = try ClusterSimulation(seed: seed, faults: faults)
            if let failure = simulation.run(faultMilliseconds: faultMilliseconds) {
                // A seed that is replayed alone shows all that happened.
                let lines = simulation.trace.all.suffix(seeds.count == 1 ? .max : 80)
                broken.append("seed \(seed): \(failure)\n\(lines.joined(separator: "\n"))")
            }
            counts.acknowledged += simulation.history.acknowledgedCount
            counts.committed += simulation.history.committedCount
            counts.consumed += simulation.history.consumedCount
            counts.loaded += simulation.loadCount
        }
        #expect(broken.isEmpty, "\(broken.joined(separator: "\n\n"))")
        // Clients get nowhere in some runs, where no node stays up for long.
        if seeds.count > 5 {
            #expect(
                counts.acknowledged > 0 && counts.committed > 0 && counts.consumed > 0 && counts.loaded > 0)
        }
    }

    @Test(
        "a short log of the last in-sync replica loses records only with the feature levels of Kafka 3.9",
        arguments: [FeatureLevels.old, .defaults])
    func shortLogsWithoutEligibleLeaders(levels: FeatureLevels) throws {
        let simulation = try ClusterSimulation(seed: 1, faults: [], serverCount: 4)
        simulation.planner.levels = levels
        // Neither a checkpoint nor a journal may show where the log has ended.
        simulation.settingChanges["log.flush.offset.checkpoint.interval.ms"] = "600000"
        simulation.journalOptions = {
            var options = JournalOptions.small(seed: 1)
            options.demandCount = 1 << 30
            return options
        }
        // Replicas that run would be compared, so the other two stay away. They leave a majority of voters.
        simulation.operate = { [unowned simulation] in
            let all = (0..<ClusterSimulation.partitionCount).compactMap(simulation.decision).map(\.replicas)
            let servers = try #require(all.first { $0.contains(4) }).sorted().map(simulation.machine)
            for server in servers.dropFirst() {
                server.awayUntil = .max - 1
                simulation.crash(server, losesPower: false)
            }
            simulation.run(milliseconds: 3000)
            simulation.crash(servers[0], losesPower: true) { simulation.planner.shortenLogs(of: servers[0]) }
            simulation.run(milliseconds: 4000)
        }
        let failure = simulation.run(faultMilliseconds: 2000)
        // The producer or the checker notices first that the leader lacks records.
        let isLoss = ["OUT_OF_ORDER_SEQUENCE_NUMBER", "committed was"].contains {
            failure?.contains($0) == true
        }
        #expect(levels == .old ? isLoss : failure == nil, "\(failure ?? "no loss")")
    }

    @Test("a fetch that reads evicted pages on its lane is found")
    func evictedPages() throws {
        for seed in 1...20 as ClosedRange<UInt64> {
            let simulation = try ClusterSimulation(seed: seed, faults: [.pause])
            simulation.trustsPageCache = true
            guard let failure = simulation.run(faultMilliseconds: 1500) else { continue }
            #expect(failure.contains("a fetch has"), "seed \(seed)")
            return
        }
        Issue.record("the read was not found")
    }

    @Test("lanes visit each other, leaders push records, and logs keep tails")
    func dataPath() throws {
        let simulation = try ClusterSimulation(seed: 2, faults: [.kill], laneCount: 3)
        var (streamedCount, tailByteCount) = (0, 0)
        simulation.plantInNode = { node in
            streamedCount += node.lanes.first.core.replicas.streamedCount
            tailByteCount += node.lanes.first.logLane.tailByteCount
        }
        #expect(simulation.run(faultMilliseconds: 1500) == nil)
        #expect(simulation.visitCount > 0 && streamedCount > 0 && tailByteCount > 0)
    }

    @Test(
        "the lanes of a follower share one connection to a leader, unless their streams are heavy",
        arguments: [false, true])
    func sharedConnections(isHeavy: Bool) throws {
        let simulation = try ClusterSimulation(seed: 2, faults: [], serverCount: 3, laneCount: 8)
        for server in simulation.servers {
            server.dataPathSettings = isHeavy ? ["replica.fetch.response.max.bytes": "400"] : [:]
        }
        var (feedCount, connectionCount) = (0, 0)
        simulation.plantInNode = { node in
            let services = node.lanes.all.map { $0.service(FeedService.self) }
            feedCount = max(feedCount, services.flatMap(\.feeds).count)
            connectionCount = max(connectionCount, services.flatMap(\.connections).count)
        }
        #expect(simulation.run(faultMilliseconds: 2500) == nil)
        #expect(feedCount > 2)
        #expect((connectionCount > 2) == isHeavy, "\(connectionCount) for \(feedCount) streams")
    }

    @Test("an idle follower meets a deadline that lies between two nanoseconds")
    func fractionalDeadlines() throws {
        let simulation = try ClusterSimulation(seed: 2, faults: [], serverCount: 3, laneCount: 3)
        for server in simulation.servers { server.dataPathSettings = [:] }
        // Streams are checked after a third of this time.
        simulation.settingChanges["replica.socket.timeout.ms"] = "500"
        var longestDelay: Duration?
        simulation.plantInNode = { node in
            for core in node.lanes.all.map(\.core) {
                guard let deadline = core.replicas.nextEffectTime else { continue }
                longestDelay = max(longestDelay ?? .zero, core.monotonicTime - deadline)
            }
        }
        #expect(simulation.run(faultMilliseconds: 1500) == nil)
        #expect(try #require(longestDelay) < .milliseconds(5))
    }

    @Test("a seed runs in the same way again")
    func replay() throws {
        #expect(dmq_hashing_is_stable() != 0)
        let runs = try (0..<2).map { _ in
            let simulation = try ClusterSimulation(seed: 4)
            _ = simulation.run(faultMilliseconds: 2000)
            return simulation.trace.all + ["\(simulation.eventCount) events"]
        }
        let difference = zip(runs[0], runs[1]).first { $0 != $1 }
        #expect(runs[0] == runs[1], "\(String(describing: difference))")
    }

    /// With faults that have followers fall behind, and leaders fail.
    @Test("a planted bug is found", arguments: PlantedBug.allCases)
    func planted(_ bug: PlantedBug) throws {
        let faults: [ClusterFault] = [.kill, .losePower, .pause, .slowDisk, .bridge, .cutOneWay]
        let miss = try Seeds.miss(bug.symptom, in: 1...60) { seed in
            let simulation = try ClusterSimulation(seed: seed, faults: faults, bug: bug)
            if bug == .shrinksAlone { plantShrinking(simulation) }
            return simulation.run(faultMilliseconds: 2500)
        }
        #expect(miss == nil)
    }

    /// A leader applies a removal only when the metadata have it, so the false answer of `FrameTampering`
    /// just keeps the request from the controller, and the removal is applied here. The two brokers that are
    /// cut from each other both reach the active controller, so that neither is fenced, and
    /// nothing is demoted.
    private func plantShrinking(_ simulation: ClusterSimulation) {
        simulation.settingChanges["dmq.broker.silence.timeout.ms"] = "0"
        simulation.plantInNode = { node in
            for leader in node.leaders {
                guard let members = leader.inSync.pending?.proposal.inSyncReplicas.map(\.nodeID),
                    members.count < leader.inSync.committed.count
                else { continue }
                var assignment = leader.assignment
                assignment.inSyncReplicas = members
                node.replicas(with: leader.partition).apply(assignment, nodeID: node.id)
            }
        }
        simulation.schedule(after: 1_000_000_000) {
            let others = simulation.servers.filter { $0.node?.host?.controller.isActive != true }
            simulation.network.cuts.cutBothWays(others[0].id, others[1].id)
        }
    }
}
