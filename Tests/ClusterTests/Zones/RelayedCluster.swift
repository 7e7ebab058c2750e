import Base
import ObjectStore
import SimulationKit

@testable import Broker
@testable import BrokerCore
@testable import BrokerRelay

/// A simulated cluster whose topic is replicated through a bucket that is slow, refuses requests, loses
/// objects and mixes them up. In the end the bucket must have nothing of the cluster, and all of others.
final class RelayedCluster: @unchecked Sendable {
    // @unchecked: everything runs on the thread of the simulation.
    let simulation: ClusterSimulation
    let store: SimulatedObjectStore
    /// The longest time of a slow request.
    var slowMilliseconds: UInt64 = 4000
    /// When each broker has begun its uploads.
    private(set) var uploadTimes: [Int32: [UInt64]] = [:]
    private var foreignKeys = ["segments/t/0.log", "replication/other/00000000000001-1-1"]

    init(_ simulation: ClusterSimulation) {
        self.simulation = simulation
        store = SimulatedObjectStore(simulation)
        simulation.relay = self
        var random = SeededGenerator(seed: simulation.seed ^ 0x20E5)
        store.faultOdds = 10 << (random.next() % 6)
        simulation.settingChanges["dmq.replica.bucket.retention.ms"] = "1000"
        for (name, value) in [("interval.ms", "30"), ("object.bytes", "1024"), ("memory.bytes", "1")]
        where random.chance(1, in: 3) { simulation.settingChanges["dmq.replica.bucket.\(name)"] = value }
        for key in foreignKeys { store.objects[key] = [1] }
    }

    var downloadCount: Int64 { store.statistics.requests[.get] ?? 0 }

    func bucket(of process: LaneProcess) -> RelayStore {
        let id = process.id
        nonisolated(unsafe) weak let process = process
        return RelayStore(store) { [unowned self] purpose, job in
            if purpose == .put {
                uploadTimes[id, default: []].append(simulation.clock.monotonicNanoseconds())
            }
            let delay = simulation.planner.draw(milliseconds: drawsFault() ? slowMilliseconds : 40)
            simulation.schedule(after: delay) { [self] in
                guard let process, !process.isOver else { return }
                if purpose == .get { tamper() }
                process.run(job)
            }
            return true
        }
    }

    private var ownKeys: [String] { store.keys("").filter { !foreignKeys.contains($0) } }

    private func drawsFault() -> Bool {
        !simulation.isCalm && simulation.random.chance(1, in: store.faultOdds)
    }

    private func tamper() {
        if foreignKeys.count == 2, let own = ownKeys.first {
            // An operator has saved a copy beside the object.
            foreignKeys.append(own + ".copy")
            store.objects[own + ".copy"] = [1]
        }
        guard drawsFault() else { return }
        let keys = ownKeys
        let contents = keys.map { store.objects[$0] }
        let isLost = simulation.random.chance(1, in: 2)
        simulation.trace.note("store: the objects are \(isLost ? "lost" : "mixed up")")
        for (key, other) in zip(keys, contents.reversed()) { store.objects[key] = isLost ? nil : other }
    }

    func expectCleanBucket() {
        for _ in 0..<100 where !ownKeys.isEmpty { simulation.run(milliseconds: 100) }
        if store.keys("") != foreignKeys.sorted() { simulation.fail("the bucket has \(store.keys(""))") }
    }
}
