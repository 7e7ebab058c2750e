import Base
import SimulationKit
import SystemIO

@testable import Transport

/// A process with one lane or several, whose turns the simulation runs: when something comes over the
/// network, when a request of the disk is done, and when a timer is due.
final class LaneProcess {
    let id: Int32
    let address: SocketAddress
    unowned let simulation: ClusterSimulation
    let group: LaneGroup
    /// A connection has come in at the address of the process.
    var accept: (Socket) -> Void = { _ in }
    /// Called after each turn.
    var turnEnded: () -> Void = {}
    /// When the disk is done with the next request.
    var nextCompletion: () -> UInt64? = { nil }
    /// Whether the machine has lost its power in the middle of a turn.
    var hasLostPower: () -> Bool = { false }
    /// Fails the simulation if a lane waits for the disk while `isServing`.
    private(set) lazy var laneRule = LaneRule { [unowned self] in simulation.fail("process \(id): \($0)") }
    var isServing: () -> Bool = { false }
    /// When the simulation runs its next turn without a cause from outside.
    private var alarm = UInt64.max
    private(set) var isOver = false
    /// The process stands still: what comes meanwhile waits.
    var isPaused = false { didSet { if !isPaused { run() } } }
    private var waiting: [() -> Void] = []

    /// Far more than any work takes: a process that goes on is in an endless loop.
    private static let maximumTurnCount = 10_000

    init(
        _ id: Int32, _ address: SocketAddress, _ simulation: ClusterSimulation, clock: any TimeSource,
        laneCount: Int = 1
    ) throws {
        self.id = id
        self.address = address
        self.simulation = simulation
        var settings = LaneSettings(laneCount: laneCount)
        settings.keptMemoryByteCount = 1 << 20
        group = try LaneGroup(settings, timeSource: clock, log: .silent)
        let network: SimulatedNetwork = simulation.network
        for lane in lanes {
            lane.connect = { [unowned self] (peer, _) throws(IOError) in try network.connect(self, to: peer) }
            // A lane belongs to the thread of its first turn.
            lane.turn(waitNanoseconds: 0)
        }
    }

    var lanes: [Lane] { group.lanes }
    /// The first.
    var lane: Lane { group.lanes[0] }

    /// Does something in a turn of the first lane, then runs turns for as long as they bring anything.
    func run(_ body: (() -> Void)? = nil) {
        if isOver || hasLostPower() { return }
        if let body { waiting.append(body) }
        if isPaused { return }
        for work in waiting {
            // The lane runs it on this thread, before `run` returns.
            nonisolated(unsafe) let work = work
            _ = lane.submit { work() }
        }
        waiting = []
        runTurns()
        if hasLostPower() { return simulation.noteLostPower(of: id) }
        simulation.network.collect()
        if !isOver && !isPaused { setAlarm() }
    }

    /// The same for work that stands for that of another thread, and so may wait for the disk.
    func runOnAnotherThread(_ body: @escaping () -> Void) {
        run { [unowned self] in laneRule.run(onLane: false, body) }
    }

    private func runTurns() {
        var count = 0
        // What timers and the disk have begun may have brought something from the kernel by the next turn.
        var wasDue = false
        repeat {
            wasDue = nextDeadline <= simulation.clock.monotonicNanoseconds()
            for lane in lanes where !isOver { laneRule.run(onLane: isServing()) { turn(lane) } }
            turnEnded()
            if hasLostPower() { return }
            count += 1
            if count > Self.maximumTurnCount { return simulation.fail("process \(id) does not come to rest") }
        } while !isOver && !isPaused && (wasDue || lanes.contains(where: isBusy))
    }

    /// Meanwhile the other lanes are those of other threads, so that nothing is done on them at once. Some
    /// of the idle ones sleep, and can be visited.
    private func turn(_ lane: Lane) {
        if lanes.count == 1 { return lane.turn(waitNanoseconds: 0) }
        let own = lane.owner.load(ordering: .relaxed)
        for other in lanes where other !== lane { other.owner.store(.max, ordering: .relaxed) }
        let sleepers = lanes.filter { $0 !== lane && !isBusy($0) && simulation.random.chance(1, in: 2) }
        for sleeper in sleepers {
            sleeper.sleepDeadline = sleeper.timers.nextDeadline ?? .max
            sleeper.isAsleep.store(true, ordering: .relaxed)
        }
        lane.turn(waitNanoseconds: 0)
        for sleeper in sleepers {
            let wasWoken = !sleeper.isAsleep.exchange(false, ordering: .relaxed)
            guard !sleeper.isQuiet else { continue }
            simulation.visitCount += 1
            // A visit asks for another round of turns only by waking the lane.
            sleeper.isQuiet = !wasWoken
        }
        for other in lanes where other !== lane { other.owner.store(own, ordering: .relaxed) }
    }

    private func isBusy(_ lane: Lane) -> Bool {
        !lane.isQuiet || lane.mustLookAgain || !lane.dirty.isEmpty || !lane.resumable.isEmpty
            || lanes.count > 1 && lane.inbox.withLock { !$0.work.isEmpty }
    }

    private var nextDeadline: UInt64 {
        lanes.reduce(nextCompletion() ?? .max) { min($0, $1.timers.nextDeadline ?? .max) }
    }

    private func setAlarm() {
        let next = nextDeadline
        if next >= alarm || next == .max { return }
        alarm = next
        simulation.schedule(at: next) { [weak self] in
            guard let self, alarm == next else { return }
            alarm = .max
            run()
        }
    }

    /// The process ends without doing anything more, and its memory is freed.
    func end() {
        if isOver { return }
        isOver = true
        waiting = []
        accept = { _ in }
        turnEnded = {}
        nextCompletion = { nil }
        hasLostPower = { false }
        simulation.network.forget(self)
        for lane in lanes {
            lane.connect = { (peer, _) throws(IOError) in throw IOError(.connect, "\(peer)", .canceled) }
            lane.closeConnections()
            lane.turnEnded = {}
            lane.ended = {}
            lane.timers = LaneTimers()
            lane.inbox.withLock {
                $0.work = Backlog()
                $0.isClosed = true
            }
            // Drops connections that it has noted for its next turn, and which hold it.
            lane.turn(waitNanoseconds: 0)
        }
    }
}
