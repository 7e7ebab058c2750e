import SimulationKit
import SimulationSeeds
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

extension LastingFault {
    private static let millisecond: UInt64 = 1_000_000

    static let hangingDisk = disk("a disk hangs", .hang)

    static let disks = [
        hangingDisk,
        // A controller's patience grows by six times its last sync, which may have met a whole stall.
        disk(
            "a disk stalls again and again", .stall(milliseconds: 800, periodMilliseconds: 1000),
            diskMilliseconds: 10_500),
        disk("a disk is slow", .slow(milliseconds: 300)),
        disk("a disk is full", .full),
    ]

    private static func disk(
        _ description: String, _ disturbance: DiskDisturbance, diskMilliseconds: UInt64 = 8_500
    ) -> LastingFault {
        LastingFault(description: description, watchedMilliseconds: diskMilliseconds) { simulation, victim in
            if disturbance == .full {
                // Below the reserve.
                victim.disk.setCapacity(victim.disk.usedByteCount + (512 << 10))
            } else {
                let end = simulation.clock.monotonicNanoseconds() + diskMilliseconds * millisecond
                victim.disturbance = (disturbance, end)
            }
            // Writes that only take long would pass the bound.
            for milliseconds in stride(from: 5_200 as UInt64, to: diskMilliseconds, by: 100) {
                // A slow controller first waits to hear whether the other disks are slow too.
                let mayControl =
                    disturbance != .hang && disturbance != .full && milliseconds < diskMilliseconds - 500
                simulation.schedule(after: milliseconds * millisecond) {
                    expectReplaced(victim, mayControl: mayControl, simulation)
                }
            }
        }
    }

    private static func expectReplaced(
        _ victim: SimulatedServer, mayControl: Bool, _ simulation: ClusterSimulation
    ) {
        if !mayControl, victim.node?.host?.controller.isActive == true {
            simulation.fail("b\(victim.id) is the controller")
        }
        if simulation.metadata.brokers[victim.id]?.isFenced != false {
            simulation.fail("the heartbeats of b\(victim.id) have stopped")
        }
        for index in 0..<ClusterSimulation.partitionCount
        where simulation.decision(about: index)?.inSync.contains(victim.id) != false {
            simulation.fail("b\(victim.id) is in sync in partition \(index)")
        }
    }
}

@Suite("Writes continue while a disk is in trouble")
struct DiskLivenessTests {
    private func makeCheck(
        _ fault: LastingFault, _ victim: LivenessCheck.Victim, seed: UInt64, timeout: Int = 1000
    ) throws -> LivenessCheck {
        let check = try LivenessCheck(fault, of: victim, seed: seed)
        check.simulation.settingChanges["dmq.disk.timeout.ms"] = "\(timeout)"
        check.simulation.settingChanges["dmq.disk.reserve.bytes"] = "\(1 << 20)"
        check.simulation.awaitsEndOfDemotions = true
        return check
    }

    @Test(
        "other replicas take over within 5 s, and the demotion ends after the fault",
        arguments: LastingFault.disks, LivenessCheck.Victim.allCases)
    func bounded(_ fault: LastingFault, _ victim: LivenessCheck.Victim) throws {
        for seed in Seeds.range(1, cost: UInt64(2 * LastingFault.disks.count)) {
            let check = try makeCheck(fault, victim, seed: seed)
            guard let failure = check.run() else { continue }
            let lines = check.simulation.trace.all.suffix(60).joined(separator: "\n")
            Issue.record("seed \(seed): \(failure)\n\(lines)")
        }
    }

    @Test("without detection the check fails")
    func withoutDetection() throws {
        let check = try makeCheck(.hangingDisk, .otherBroker, seed: 1, timeout: 3_600_000)
        #expect(check.run()?.contains("has taken no write") == true)
    }
}
