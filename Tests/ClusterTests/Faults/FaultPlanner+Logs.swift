import Base
import RecordFormat

// Faults that overlap with compaction and other background work of logs.
extension FaultPlanner {
    /// Whether the cleaner has to be quick enough for several rounds within one fault.
    var hasBusyCleaner: Bool { faults.contains(.deleteKeys) || faults.contains(.deleteTopic) }

    /// The clients that these faults need.
    func makeKeyWriters() throws -> [SimulatedClient] {
        var writers: [SimulatedClient] = []
        if faults.contains(.deleteKeys) { writers.append(try KeyWriter(120, simulation, .state)) }
        if faults.contains(.deleteTopic) { writers.append(try KeyWriter(121, simulation, .scratch)) }
        return writers
    }

    /// Stops a node for as long as the others need to purge tombstones. One node at a time.
    func keepAway(_ server: SimulatedServer) {
        let now = simulation.clock.monotonicNanoseconds()
        guard servers.allSatisfy({ $0.awayUntil <= now }) else { return }
        server.awayUntil = now + 1000 * Self.millisecond + draw(milliseconds: 1000)
        simulation.trace.note("b\(server.id) stays away")
        simulation.stopInOrder(server)
    }

    func deleteScratchTopic() {
        for case let writer as KeyWriter in simulation.clients where writer.topic == .scratch {
            writer.deleteTopic()
        }
    }

    func moveLog(of server: SimulatedServer) {
        let partitions = simulation.checkedPartitions + [KeyWriter.Topic.scratch.partition]
        guard directoryPaths.count > 1, let node = server.node, node.isServing else { return }
        for partition in partitions where simulation.random.chance(1, in: 2) {
            let path = directoryPaths[Int(simulation.random.next() % 2)]
            simulation.trace.note("b\(server.id): \(partition) moves to \(path)")
            node.move(partition, to: path)
        }
    }
}
