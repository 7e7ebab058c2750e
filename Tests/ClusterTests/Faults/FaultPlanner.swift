import Base
import SimulationKit

/// Has things go wrong in a simulated cluster: which, when and where follows from the seed.
final class FaultPlanner {
    unowned let simulation: ClusterSimulation
    let faults: [ClusterFault]
    var levels: FeatureLevels
    /// The log directories of each node.
    var directoryPaths: [String]
    /// Between two faults, on average.
    var intervalMilliseconds: UInt64
    /// No new faults begin.
    var isSuspended = false

    static let millisecond: UInt64 = 1_000_000

    /// - Parameter faults: nil: in some runs all, in others about half of them, so that the rare ones are not
    ///   always hidden by the same others.
    init(_ simulation: ClusterSimulation, _ faults: [ClusterFault]?) {
        self.simulation = simulation
        let hasAll = simulation.random.chance(1, in: 3)
        let drawn = ClusterFault.allCases.filter { _ in hasAll || simulation.random.chance(1, in: 2) }
        let levels = FeatureLevels(drawnFor: faults, &simulation.random)
        self.levels = levels
        let chosen = faults ?? drawn.filter(levels.tolerates)
        self.faults = chosen
        // Most seeds keep the default of one directory.
        let hasTwo = chosen.contains(.moveLog) && (faults != nil || simulation.seed % 3 == 0)
        directoryPaths = hasTwo ? ["/data", "/more"] : ["/data"]
        let intervals: [UInt64] = faults?.count == 1 ? [100, 200, 300] : [100, 200, 400, 800]
        intervalMilliseconds = intervals[Int(simulation.random.next() % UInt64(intervals.count))]
    }

    func has(_ fault: ClusterFault) -> Bool { faults.contains(fault) && !simulation.isCalm && !isSuspended }

    func draw(milliseconds: UInt64) -> UInt64 { simulation.random.next() % (milliseconds * Self.millisecond) }

    var servers: [SimulatedServer] { simulation.servers }

    // MARK: One after the other

    func begin() {
        if faults.contains(.moveLane) { moveLanesOften() }
        planNext()
    }

    private func planNext() {
        simulation.schedule(after: draw(milliseconds: 2 * intervalMilliseconds)) { [self] in
            if simulation.isCalm { return }
            if !isSuspended, let fault = weightedFaults.randomElement(using: &simulation.random) {
                carryOut(fault)
            }
            planNext()
        }
    }

    /// Orderly restarts are as frequent as crashes, unless a run is about one kind of fault.
    private var weightedFaults: [ClusterFault] {
        let missingCount = faults.count(where: \.isCrash) - faults.count { $0 == .stop }
        return faults + Array(repeating: .stop, count: faults.count > 1 ? max(0, missingCount) : 0)
    }

    private func carryOut(_ fault: ClusterFault) {
        let server = servers[Int(simulation.random.next() % UInt64(servers.count))]
        switch fault {
        case .kill: if mayCrash(server) { simulation.crash(server, losesPower: false) }
        case .stop:
            let others = simulation.random.chance(1, in: 4) ? servers.filter { $0 !== server } : []
            for one in [server] + others.filter({ _ in simulation.random.chance(2, in: 3) }) {
                simulation.stopInOrder(one)
            }
        case .pause: pause(simulation.random.chance(1, in: 2) ? leader() ?? server : server)
        case .losePower: if mayCrash(server) { simulation.crash(server, losesPower: true) }
        case .loseAllPower:
            if !hasBadDisk { for server in servers { simulation.crash(server, losesPower: true) } }
        case .crashInChange:
            if !hasBadDisk { losePower(of: server, atChange: 1 + Int(simulation.random.next() % 80)) }
        case .isolate, .cutOneWay, .bridge, .firewall: cut(fault, server)
        case .flap:
            let (down, up) = (100 + simulation.random.next() % 500, 20 + simulation.random.next() % 200)
            flap(server.id, downMilliseconds: down, upMilliseconds: up, count: 3)
        // These are there all the time.
        case .delay, .reset, .repeatRequests, .loseResponses, .compact: return
        // See `ClusterOperator`.
        case .addPartitions: return
        // See `commitBegins`.
        case .failCoordinator: return
        case .slowDisk, .stallDisk, .hangDisk, .fullDisk, .failWrite, .failSync:
            disturbDisk(of: server, fault)
        case .loseWrite, .flipBits: damageDisk(of: server, fault)
        case .shortenLogs: crashAll(shorteningLogsOf: server)
        case .wipe: replaceDisk(of: server)
        case .jumpClock:
            let limit = Self.clockErrorMilliseconds
            server.clock.errorMilliseconds = Int64.random(in: -limit...limit, using: &simulation.random)
            simulation.trace.note("b\(server.id): the clock is off by \(server.clock.errorMilliseconds) ms")
        case .moveLeader: simulation.clusterOperator?.moveLeaders()
        case .moveReplica: simulation.clusterOperator?.moveReplica()
        case .changeVoters: simulation.clusterOperator?.removeVoter()
        case .deleteRecords: simulation.clusterOperator?.deleteRecords()
        case .deleteKeys: keepAway(server)
        case .deleteTopic: deleteScratchTopic()
        case .moveLog: moveLog(of: server)
        // See `moveLanesOften`.
        case .moveLane: return
        }
    }

    /// Less than producers and offsets are remembered for, which may be forgotten after days.
    private static let clockErrorMilliseconds: Int64 = 5 * 3_600_000

    private func leader() -> SimulatedServer? {
        let index = Int(simulation.random.next() % UInt64(simulation.checkedPartitions.count))
        return servers.first { $0.id == simulation.decision(about: index)?.leader }
    }

    // MARK: Processes

    func pause(_ server: SimulatedServer) {
        guard let node = server.node, !node.process.isPaused else { return }
        simulation.trace.note("b\(server.id) stands still")
        node.process.isPaused = true
        simulation.schedule(after: draw(milliseconds: 1200)) { [simulation, weak node] in
            guard let node, !node.process.isOver, node.process.isPaused else { return }
            simulation.trace.note("b\(server.id) goes on")
            node.process.isPaused = false
        }
    }

    private func losePower(of server: SimulatedServer, atChange number: Int) {
        simulation.trace.note("b\(server.id) is to lose its power at change \(number) on its disk")
        server.disk.install(.losingPower(atChange: number))
    }

    /// A client asks a coordinator to commit offsets or a transaction.
    func commitBegins(at coordinator: Int32) {
        guard has(.failCoordinator), simulation.random.chance(1, in: 12),
            let server = servers.first(where: { $0.id == coordinator })
        else { return }
        simulation.schedule(after: draw(milliseconds: 5)) { [self] in
            if simulation.isCalm || !mayCrash(server) { return }
            switch simulation.random.next() % 4 {
            case 0: simulation.crash(server, losesPower: false)
            case 1: simulation.crash(server, losesPower: true)
            case 2: pause(server)
            default: simulation.stopInOrder(server)
            }
        }
    }

    // MARK: Network

    /// Cuts a machine off from all others but the reader of stable offsets. A write of any other client would
    /// never be committed there, and a deposed coordinator holds back all answers behind it.
    func isolate(_ id: Int32) {
        let clients = simulation.clients.filter { !($0 is StableOffsetReader) }.map(\.process.id)
        for other in servers.map(\.id) + clients where other != id {
            simulation.network.cuts.cutBothWays(id, other)
        }
    }

    /// Cuts a machine from the other servers and heals the network, `count` times or until the faults end.
    func flap(_ id: Int32, downMilliseconds: UInt64, upMilliseconds: UInt64, count: Int) {
        if count == 0 || simulation.isCalm || isSuspended { return }
        simulation.trace.note("b\(id): its links are down")
        for other in servers.map(\.id) where other != id { simulation.network.cuts.cutBothWays(id, other) }
        simulation.schedule(after: downMilliseconds * Self.millisecond) { [self] in
            simulation.trace.note("the network is whole")
            simulation.network.cuts.heal()
            simulation.schedule(after: upMilliseconds * Self.millisecond) { [self] in
                flap(id, downMilliseconds: downMilliseconds, upMilliseconds: upMilliseconds, count: count - 1)
            }
        }
    }

    private func cut(_ fault: ClusterFault, _ server: SimulatedServer) {
        let others = servers.map(\.id).filter { $0 != server.id }
        let clients = simulation.clients.map(\.process.id)
        switch fault {
        case .isolate: isolate(server.id)
        case .firewall:
            let isInbound = simulation.random.chance(1, in: 2)
            for other in others where simulation.random.chance(3, in: 4) {
                simulation.network.cuts.block(
                    from: isInbound ? other : server.id, to: isInbound ? server.id : other)
            }
        case .bridge:
            // The server sees all others, which see only some of each other.
            let isLeft = others.map { _ in simulation.random.chance(1, in: 2) }
            for (one, id) in others.enumerated() {
                for (other, peer) in others.enumerated() where one < other && (isLeft[one] || isLeft[other]) {
                    simulation.network.cuts.cutBothWays(id, peer)
                }
            }
        default: simulation.network.cuts.cut(server.id, from: others + clients, &simulation.random)
        }
        simulation.trace.note("b\(server.id): \(fault.rawValue): \(simulation.network.cuts)")
        simulation.schedule(after: draw(milliseconds: 1500)) { [simulation] in
            simulation.trace.note("the network is whole")
            simulation.network.cuts.heal()
        }
    }
}
