import Base
import ClusterMetadata
import RecordFormat

@testable import Broker
@testable import BrokerCore

/// A fault of one server that lasts until the simulation ends its faults. It leaves a connected majority and
/// healthy in-sync replicas.
struct LastingFault: Sendable, CustomStringConvertible {
    let description: String
    /// The longest time for which a partition may take no write.
    var boundMilliseconds: UInt64 = 5_000
    /// For how long the fault is watched: beyond the bound, and for less than a session.
    var watchedMilliseconds: UInt64 = 6_500
    let begin: @Sendable (ClusterSimulation, _ victim: SimulatedServer) -> Void
}

/// Checks that every partition takes writes again within a bound while a fault lasts. The nodes have the
/// time-outs that users get, so fencing and `replica.lag.time.max.ms` come too late to pass it.
final class LivenessCheck {
    /// The node that has the fault. Each of three brokers leads a partition and follows the others.
    enum Victim: CaseIterable { case activeController, otherBroker }

    let simulation: ClusterSimulation
    private let fault: LastingFault
    private let role: Victim
    /// Nil until the fault has begun.
    private(set) var victim: SimulatedServer?
    /// By partition: when a write was last acknowledged, or the fault began; 0 before the first write.
    private var lastWrites = [UInt64](repeating: 0, count: ClusterSimulation.partitionCount)
    /// The longest time without a write that any partition has had since the fault began.
    private(set) var longestGapMilliseconds: UInt64 = 0

    private static let millisecond: UInt64 = 1_000_000
    /// By then the cluster has formed and takes writes.
    private static let startMilliseconds: UInt64 = 2_500
    /// The simulation shortens these.
    private static let timeouts = [
        "broker.heartbeat.interval.ms", "broker.session.timeout.ms", "replica.lag.time.max.ms",
        "replica.fetch.wait.max.ms", "replica.fetch.backoff.ms", "replica.socket.timeout.ms",
        "dmq.broker.silence.timeout.ms", "dmq.broker.probation.ms",
    ]

    init(_ fault: LastingFault, of role: Victim, seed: UInt64) throws {
        self.fault = fault
        self.role = role
        simulation = try ClusterSimulation(seed: seed, faults: [])
        simulation.hasFewClients = true
        for name in Self.timeouts { simulation.settingChanges.updateValue(nil, forKey: name) }
        // Only the wait for the end of the run depends on it.
        simulation.settingChanges["dmq.broker.probation.ms"] = "4000"
    }

    /// - Returns: what was found wrong, by this check or by those of every simulation.
    func run() -> String? {
        simulation.acknowledged = { [unowned self] partition in
            check(partition)
            lastWrites[partition] = simulation.clock.monotonicNanoseconds()
        }
        simulation.schedule(after: Self.startMilliseconds * Self.millisecond) { [unowned self] in begin() }
        return simulation.run(faultMilliseconds: Self.startMilliseconds + fault.watchedMilliseconds)
    }

    private func begin() {
        let leaders = lastWrites.indices.compactMap { simulation.decision(about: $0)?.leader }
        let candidates = simulation.servers.filter {
            ($0.node?.host?.controller.isActive == true) == (role == .activeController)
        }
        victim = candidates.first { leaders.contains($0.id) } ?? candidates.first
        guard let victim, !lastWrites.contains(0) else {
            return simulation.fail("the cluster has not started")
        }
        lastWrites = lastWrites.map { _ in simulation.clock.monotonicNanoseconds() }
        simulation.trace.note("b\(victim.id): \(fault)")
        fault.begin(simulation, victim)
        watch()
    }

    private func watch() {
        if simulation.isCalm { return }
        for partition in lastWrites.indices { check(partition) }
        simulation.schedule(after: 100 * Self.millisecond) { [unowned self] in watch() }
    }

    private func check(_ partition: Int) {
        guard victim != nil, !simulation.isCalm else { return }
        let gap = (simulation.clock.monotonicNanoseconds() - lastWrites[partition]) / Self.millisecond
        longestGapMilliseconds = max(longestGapMilliseconds, gap)
        if gap > fault.boundMilliseconds {
            simulation.fail("partition \(partition) has taken no write for \(gap) ms")
        }
    }
}
