import Testing

@Suite("A coordinator that is cut from the other nodes, but not from clients")
struct DeposedCoordinatorTests {
    private static let millisecond: UInt64 = 1_000_000

    /// Once an offset is committed, cuts its coordinator off until the faults end.
    private func cutCoordinator(_ simulation: ClusterSimulation) {
        simulation.schedule(after: 100 * Self.millisecond) {
            if simulation.isCalm { return }
            let index = simulation.checkedPartitions.firstIndex { $0.topic == "__consumer_offsets" }
            guard simulation.history.lastCommit != nil, let index,
                let leader = simulation.decision(about: index)?.leader
            else { return cutCoordinator(simulation) }
            simulation.planner.isolate(leader)
        }
    }

    @Test("it gives no outdated stable offset, and the simulation finds one without the proof of leadership")
    func outdated() throws {
        var trace: [String] = []
        func failure(seed: UInt64, requiresStable: Bool) throws -> String? {
            let simulation = try ClusterSimulation(seed: seed, faults: [])
            // The proof must hold until the coordinator steps down, however long that takes.
            simulation.settingChanges["dmq.broker.silence.timeout.ms"] = "0"
            simulation.schedule(after: 0) {
                for case let reader as StableOffsetReader in simulation.clients {
                    reader.requiresStable = requiresStable
                    // This creates the topic of offsets.
                    reader.process.run { reader.findCoordinator(of: "any", type: 0) { _ in } }
                }
                // The group stays away. The expiry of its sessions would be a write that never commits on
                // the deposed coordinator, which then holds back all answers.
                for member in simulation.clients where member is GroupMember {
                    for server in simulation.servers {
                        simulation.network.cuts.cutBothWays(member.process.id, server.id)
                    }
                }
            }
            cutCoordinator(simulation)
            defer { trace = simulation.trace.all }
            return simulation.run(faultMilliseconds: 4000)
        }
        for seed in 1...5 as ClosedRange<UInt64> {
            guard let found = try failure(seed: seed, requiresStable: false) else { continue }
            #expect(found.contains("the stable offset"), "seed \(seed)")
            #expect(try failure(seed: seed, requiresStable: true) == nil, "seed \(seed)")
            return
        }
        Issue.record("no outdated offset was found; the last run:\n\(trace.joined(separator: "\n"))")
    }
}
