import Base
import RaftController
import SimulationKit

@testable import BrokerCore

/// The machines of an operated cluster: what goes wrong with them, and what an operator does there by hand.
///
/// Lasting faults end after some steps of the operator, at a time that it does not know.
final class MachineRoom {
    enum Fault: CaseIterable {
        case stop, crash, lostMachine, outage, emptyDisk, twoEmptyDisks, missingVolume, missingSetting, cut
    }

    let simulation: ClusterSimulation
    private var step = 0
    /// The steps at which machines, volumes and settings return, and the network is whole.
    private var machineReturns: [Int32: Int] = [:]
    private var volumeReturns: [Int32: Int] = [:]
    private var settingReturns: [Int32: Int] = [:]
    private var networkReturn = 0
    /// The nodes that got empty disks since the cluster was last known to be well.
    private var emptied: Set<Int32> = []
    private var lastChange: UInt64 = 0
    /// As of the last look at a quorum that worked.
    private(set) var voters: [Int32] = [1, 2, 3]

    static let volumes = ["/data", "/more"]
    /// Each node has this setting in its own file, with the value -1.
    static let retention = "log.retention.ms"
    private static let retentionCheck = "log.retention.check.interval.ms"
    /// Long enough for the quorum and the controller to notice a change.
    private static let restMilliseconds: UInt64 = 1500

    init(_ simulation: ClusterSimulation) { self.simulation = simulation }

    var servers: [SimulatedServer] { simulation.servers }
    var running: [SimulatedServer] { servers.filter { $0.node != nil } }
    /// The machines at which the operator can log in.
    var present: [SimulatedServer] { servers.filter { machineReturns[$0.id] == nil } }

    func note(_ text: String) { simulation.trace.note("operator: \(text)") }

    func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &simulation.random) }

    func pause(_ milliseconds: ClosedRange<Int>) { simulation.run(milliseconds: UInt64(draw(milliseconds))) }

    private func noteChange(_ text: String) {
        note(text)
        lastChange = simulation.clock.monotonicNanoseconds()
    }

    /// Waits until the last fault, start or stop is no news.
    func rest() {
        let passed = (simulation.clock.monotonicNanoseconds() - lastChange) / FaultPlanner.millisecond
        if passed < Self.restMilliseconds { simulation.run(milliseconds: Self.restMilliseconds - passed) }
    }

    /// Looks into the nodes: whether a leader has lately heard from a majority of its voters.
    func hasMajority() -> Bool {
        for server in running {
            guard let controller = server.node?.host?.controller, controller.isActive else { continue }
            let heard = controller.nodesHeard(within: .milliseconds(600)).union([server.id])
            let count = running.count { heard.contains($0.id) && controller.voterIDs.contains($0.id) }
            guard 2 * count > controller.voterIDs.count else { continue }
            voters = controller.voterIDs
            return true
        }
        return false
    }

    func noteAllIsWell() { emptied = [] }

    // MARK: By hand

    /// - Returns: false if the node runs already, or its machine is away.
    @discardableResult
    func start(_ server: SimulatedServer) -> Bool {
        guard server.node == nil, machineReturns[server.id] == nil else { return false }
        noteChange("node \(server.id) is started")
        server.awayUntil = 0
        simulation.start(server)
        return true
    }

    func stop(_ server: SimulatedServer) {
        server.awayUntil = .max
        guard server.node != nil else { return }
        simulation.stopInOrder(server)
        simulation.run(milliseconds: 3000) { server.node == nil }
        // As systemd does after its time-out.
        simulation.crash(server, losesPower: false)
        noteChange("node \(server.id) is stopped")
    }

    /// Gives a stopped node an empty disk.
    func empty(_ server: SimulatedServer) {
        noteChange("node \(server.id) gets an empty disk")
        server.replaceDisk(&simulation.random)
        server.wasEverDamaged = true
        (server.directoryPaths, volumeReturns[server.id]) = (nil, nil)
        emptied.insert(server.id)
    }

    /// - Returns: whether a node was restarted with the volume that it lacked.
    @discardableResult
    func attachVolumes(dueAt step: Int = .max) -> Bool {
        let lacking = present.filter { server in volumeReturns[server.id].map { $0 <= step } ?? false }
        for server in lacking {
            stop(server)
            note("node \(server.id) gets its second volume back")
            (server.directoryPaths, volumeReturns[server.id]) = (nil, nil)
            start(server)
        }
        return !lacking.isEmpty
    }

    func repairNetwork() {
        guard exchange(&networkReturn, with: 0) > 0 else { return }
        noteChange("the network is whole")
        simulation.network.cuts.heal()
    }

    // MARK: Faults

    /// Ends the faults whose time has come.
    func beginStep(_ number: Int) {
        step = number
        for server in servers where machineReturns[server.id].map({ $0 <= number }) == true {
            note("machine \(server.id) is back")
            machineReturns[server.id] = nil
            start(server)
        }
        if networkReturn <= number { repairNetwork() }
        attachVolumes(dueAt: number)
        for server in servers where settingReturns[server.id].map({ $0 <= number }) == true {
            settingReturns[server.id] = nil
            restart(server, hasRetention: true)
        }
    }

    /// A node that is stopped gets its changed file with its next start.
    private func restart(_ server: SimulatedServer, hasRetention: Bool) {
        let wasRunning = server.node != nil
        if wasRunning { stop(server) }
        note("the file of node \(server.id) \(hasRetention ? "has" : "lacks") \(Self.retention)")
        server.settingChanges[Self.retention] = hasRetention ? "-1" : nil
        server.settingChanges[Self.retentionCheck] = hasRetention ? nil : "300"
        if wasRunning { start(server) }
    }

    func cause(_ fault: Fault) {
        _ = hasMajority()
        let order = running.shuffled(using: &simulation.random)
        guard let server = order.first else { return }
        switch fault {
        case .stop: stop(server)
        case .crash: crash(server)
        case .lostMachine: lose(server)
        case .outage:
            for server in order {
                lose(server)
                pause(500...3000)
            }
            // One is repaired soon, most often the one that failed first.
            machineReturns[order[max(0, draw(-2...order.count - 1))].id] = step
        case .emptyDisk: loseDisks(of: [server])
        case .twoEmptyDisks: loseDisks(of: Array(order.prefix(2)))
        case .missingVolume:
            stop(server)
            note("node \(server.id) lacks its second volume")
            (server.directoryPaths, server.wasEverDamaged) = ([Self.volumes[0]], true)
            volumeReturns[server.id] = step + draw(1...3)
            start(server)
        case .missingSetting:
            // One template has changed the files of some nodes, or of all.
            for server in order.prefix(draw(1...order.count)) {
                settingReturns[server.id] = step + draw(1...4)
                restart(server, hasRetention: false)
                pause(0...1000)
            }
        case .cut:
            noteChange("node \(server.id) is cut off from the others")
            for other in servers where other !== server {
                simulation.network.cuts.cutBothWays(server.id, other.id)
            }
            networkReturn = step + draw(1...4)
        }
    }

    /// The node starts again by itself.
    func crash(_ server: SimulatedServer) {
        noteChange("node \(server.id) crashes")
        simulation.crash(server, losesPower: simulation.random.chance(1, in: 2))
    }

    private func lose(_ server: SimulatedServer) {
        noteChange("machine \(server.id) is away")
        server.awayUntil = .max
        simulation.crash(server, losesPower: true)
        machineReturns[server.id] = step + draw(2...5)
    }

    /// Whether no other voter has kept its disk. Without these the cluster would be a new one, and could know
    /// of no loss.
    func hasLastMetadata(_ holders: [SimulatedServer]) -> Bool {
        emptied.union(holders.map(\.id)).isSuperset(of: voters)
    }

    private func loseDisks(of losers: [SimulatedServer]) {
        if hasLastMetadata(losers) { return }
        for server in losers {
            server.awayUntil = .max
            simulation.crash(server, losesPower: true)
            empty(server)
            pause(0...1500)
        }
        for server in losers { start(server) }
    }
}
