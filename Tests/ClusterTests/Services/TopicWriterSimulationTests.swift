import RecordFormat
import SimulationSeeds
import Testing

@testable import Broker
@testable import BrokerCore

/// Has the node on a server write records of `ClientHistory`, which the simulation checks at its end.
private final class WritingServer {
    private let server: SimulatedServer
    private unowned let simulation: ClusterSimulation
    private var current: (node: SimulatedNode, writer: TopicWriter)?
    /// By partition.
    private var lastOffsets = [Offset](repeating: Offset(-1), count: ClusterSimulation.partitionCount)
    private(set) var acknowledgedCount = 0

    init(_ server: SimulatedServer, _ simulation: ClusterSimulation) {
        self.server = server
        self.simulation = simulation
    }

    /// Writes a record every 10 ms.
    func write(count: Int) {
        if count == 0 { return }
        simulation.schedule(after: 10_000_000) { [self] in
            if let node = server.node, node.isServing {
                node.process.run { [self] in append(to: count % ClusterSimulation.partitionCount, on: node) }
            }
            write(count: count - 1)
        }
    }

    private func append(to number: Int, on node: SimulatedNode) {
        if current?.node !== node {
            // The last attempts end before the simulation reads the partitions.
            current = (
                node, TopicWriter(node.lanes.first, bufferByteCount: 1 << 20, deliveryMilliseconds: 1_500)
            )
        }
        let records = simulation.history.begin(1, in: number)
        let partition = TopicPartition(topic: ClusterSimulation.topic, partition: Int32(number))
        current?.writer.append(key: Array("\(records[0])".utf8), value: [7], to: partition) { [weak self] in
            guard let self, case .success(let offset) = $0 else { return }
            if offset <= lastOffsets[number] { simulation.fail("record \(records[0]) is out of order") }
            lastOffsets[number] = offset
            acknowledgedCount += 1
            simulation.history.noteAcknowledged(records, at: offset)
        }
    }
}

@Suite("Records that nodes write themselves")
struct TopicWriterSimulationTests {
    @Test("none that is acknowledged is lost or out of order, and none is written twice")
    func faults() throws {
        for seed in Seeds.range(debug: 2, release: 6) {
            let simulation = try ClusterSimulation(
                seed: seed, faults: [.kill, .stop, .reset, .repeatRequests, .moveLeader])
            let servers = simulation.servers.map { WritingServer($0, simulation) }
            for server in servers { server.write(count: 250) }
            #expect(simulation.run(faultMilliseconds: 3_500) == nil, "seed \(seed)")
            #expect(servers.contains { $0.acknowledgedCount > 0 }, "seed \(seed)")
        }
    }
}
