import KafkaProtocol
import Mirror
import RecordFormat
import SimulationSeeds
import Testing

@Suite("The schema registry in a cluster")
struct SchemaSimulationTests {
    private static let faults: [ClusterFault] = [
        .kill, .stop, .pause, .losePower, .loseAllPower, .isolate, .cutOneWay, .delay, .reset,
        .repeatRequests,
        .stallDisk, .moveLeader,
    ]

    private func runWithFaults(_ seed: UInt64) throws -> SchemaHistory {
        let simulation = try ClusterSimulation(seed: seed, faults: Self.faults)
        let history = SchemaHistory(simulation)
        let site = ClusterSite(servers: simulation.servers, client: try SimulatedClient(150, simulation))
        simulation.visitor = site.client
        simulation.hasFewClients = true
        simulation.makeMoreClients = { [unowned simulation] in try SchemaWriter.three(simulation, history) }
        if let failure = simulation.run(faultMilliseconds: 5_000, then: { try history.check(at: site) }) {
            Issue.record("\(simulation.report(failure, eventCount: 30))")
        }
        return history
    }

    @Test("The controller's timer does not fire before a deadline with a fraction of a nanosecond")
    func fractionalDeadline() throws { #expect(try !runWithFaults(1034).confirmed.isEmpty) }

    @Test("No confirmed schema changes its ID, and no two incompatible versions both get in")
    func faults() throws {
        var (confirmedCount, refusedCount) = (0, 0)
        for seed in Seeds.range(debug: 2, release: 12) {
            let history = try runWithFaults(seed)
            confirmedCount += history.confirmed.count
            refusedCount += history.refusedCount
        }
        print("confirmed \(confirmedCount), refused \(refusedCount)")
        #expect(confirmedCount > 0 && refusedCount > 0)
    }

    @Test("No ID is given out twice through a failover, a reversal and a promotion")
    func promotions() throws {
        var lostCount = 0
        for seed in Seeds.range(debug: 1, release: 6) {
            let clusters = try MirroredClusters(seed: seed)
            let (simulation, history) = (clusters.simulation, SchemaHistory(clusters.simulation))
            let sites = [clusters.first, clusters.second].map {
                ClusterSite(servers: $0.servers, client: $0.client, mirrorName: "s", topic: SchemaTopic.name)
            }
            let (source, copy) = (sites[0], sites[1])
            simulation.hasFewClients = true
            simulation.makeMoreClients = { [unowned simulation] in try SchemaWriter.three(simulation, history)
            }
            simulation.operate = { [unowned simulation] in
                try copy.order(copy.request(.create, from: source))
                try copy.awaitStage(.following)
                simulation.run(milliseconds: simulation.random.next() % 500)
                try copy.order(copy.request(.failOver))
            }
            let failure = clusters.run(milliseconds: 1_000) {
                let ends = try copy.awaitStage(.promoted)
                // The source goes on, and its nodes have read what the reversal will cut off.
                try history.register(at: source)
                try history.check(at: source)
                let lost = try history.missingIDs(at: copy)
                lostCount += lost.count
                for _ in 0..<seed % 3 { try history.register(at: copy) }
                try source.follow(copy, at: ends, generation: 1)
                _ = try history.missingIDs(at: source)
                try source.awaitStage(.following)
                try source.order(source.request(.promote))
                try source.awaitStage(.promoted)
                try history.register(at: source)
                try history.check(at: source, except: lost)
            }
            #expect(failure == nil)
        }
        #expect(lostCount > 0)
    }
}
