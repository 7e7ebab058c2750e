import ClusterMetadata
import KafkaProtocol
import Testing

@testable import Broker
@testable import BrokerCore

@Suite struct ManyPartitionsTests {
    @Test("replicas that get their roles over several turns keep their records through crashes and stops")
    func restarts() throws {
        let simulation = try ClusterSimulation(seed: 1, faults: [], serverCount: 3, laneCount: 1)
        simulation.settingChanges["dmq.open.segments.max"] = "0"
        ScriptedCluster.run(simulation) { cluster in
            _ = try cluster.create("wide", count: SlicedWork.turnBudget / RoleQueue.Kind.role.cost + 20)
            let writer = try ScriptedWriter(cluster)
            for state in [ScriptedCluster.State.crashed, .stopped] {
                try writer.write(["before \(state)"])
                try cluster.enter(state)
                try cluster.startAll()
                try cluster.settle()
            }
            for partition in cluster.partitions where cluster.logs(partition)[0].logEndOffset.rawValue != 2 {
                cluster.problems.append("\(partition) has lost records")
            }
        }
    }
}
