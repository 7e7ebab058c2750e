import ClusterMetadata
import KafkaProtocol
import RaftController
import SimulationSeeds
import Testing

@testable import Broker
@testable import BrokerCore

/// Each run ends with the checks of all simulations: nothing that was acknowledged is lost or repeated.
@Suite("The balancer in a simulated cluster")
struct BalancerSimulationTests {
    private let seeds = Seeds.range(debug: 1, release: 2)

    @Test(
        "a broker that joins gets its share, also if the controller is killed at the first copy",
        arguments: [false, true])
    func join(killsController: Bool) throws {
        for seed in seeds {
            let cluster = try BalancedCluster(seed: seed)
            cluster.join(at: 1500)
            cluster.firstCopyBegan = { [unowned cluster] in
                if killsController, let server = cluster.controller {
                    cluster.simulation.crash(server, losesPower: false)
                }
            }
            #expect(cluster.run(milliseconds: 2500) == nil)
            // The two brokers of one rack share its five replicas.
            #expect(cluster.completedCount >= 2 && cluster.replicaCount(of: 4) >= 2, "seed \(seed)")
        }
    }

    @Test("the replicas of a lost broker are restored, but not before its time")
    func loss() throws {
        for seed in seeds {
            let cluster = try BalancedCluster(seed: seed, ["dmq.balancer.lost.broker.ms": "1500"])
            var counts: [Int] = []
            cluster.at(1500) { cluster.lose(2) }
            for time in [2700, 5400] as [UInt64] {
                cluster.at(time) { counts.append(cluster.replicaCount(of: 2)) }
            }
            #expect(cluster.run(milliseconds: 5500) == nil)
            #expect(counts == [5, 0], "seed \(seed)")
        }
    }

    @Test("a copy to a broker that dies is given up")
    func targetDies() throws {
        for seed in seeds {
            let cluster = try BalancedCluster(seed: seed)
            cluster.join(at: 1500)
            cluster.firstCopyBegan = { [unowned cluster] in cluster.lose(4) }
            var moving: Int?
            cluster.at(4400) { moving = cluster.simulation.metadata.balancingPartitions.count }
            #expect(cluster.run(milliseconds: 4500) == nil)
            #expect(moving == 0 && cluster.revertedCount > 0, "seed \(seed)")
        }
    }

    @Test("with the balancer off, a dry run shows a drain, which waits for the end of a pause")
    func drain() throws {
        for seed in seeds {
            let cluster = try BalancedCluster(seed: seed, ["dmq.balancer.enable": "false"])
            cluster.join(at: 1200)
            var states: [String] = []
            func ask(_ time: UInt64, _ operation: BalanceOperation, isDry: Bool = false) {
                let request = BalanceRequest(
                    operation: operation.rawValue, validateOnly: isDry, brokerID: 1, replacementID: 4)
                cluster.at(time) {
                    cluster.ask(request) { states.append($0.map { "\($0.state) \($0.moveCount)" } ?? "none") }
                }
            }
            ask(2000, .drain, isDry: true)
            ask(2200, .describe)
            ask(2400, .pause)
            ask(2600, .drain)
            ask(3000, .describe)
            ask(3200, .resume)
            ask(4700, .describe)
            #expect(cluster.run(milliseconds: 5000) == nil)
            #expect(
                states == ["moving 5", "off 0", "paused 0", "paused 5", "paused 5", "moving 5", "off 0"],
                "seed \(seed)")
            #expect(cluster.replicaCount(of: 1) == 0 && cluster.replicaCount(of: 4) == 5, "seed \(seed)")
        }
    }

    @Test("under faults its moves lose no record, no in-sync replica and no rack")
    func faults() throws {
        let faults: [ClusterFault] = [
            .kill, .stop, .pause, .losePower, .isolate, .cutOneWay, .reset, .delay, .moveLeader,
        ]
        var begunCount = 0
        for seed in Seeds.range(debug: 2, release: 6) {
            let cluster = try BalancedCluster(
                seed: seed, faults: faults, ["dmq.balancer.lost.broker.ms": "400"])
            cluster.join(at: 800)
            #expect(cluster.run(milliseconds: 4000) == nil)
            begunCount += cluster.begunCount
        }
        #expect(begunCount > 0)
    }
}
