import Base
import LogStorage
import SystemIO

/// Compacts the logs of a node. The steps that threads make in a broker process are events of the simulation.
final class SimulatedCleaning: @unchecked Sendable {
    // @unchecked: everything runs on the thread of the simulation.

    private(set) var cleaner: LogCleaner!
    private weak var process: LaneProcess?
    private unowned let simulation: ClusterSimulation
    /// Tells a lane that a step is done.
    var hasOutcome: (_ lane: Int) -> Void = { _ in }
    private var isStopped = false

    init(
        _ configuration: CleanerConfiguration, clock: any TimeSource, logger: Logger,
        _ process: LaneProcess, _ simulation: ClusterSimulation
    ) {
        self.process = process
        self.simulation = simulation
        cleaner = LogCleaner(
            configuration: configuration,
            throttle: DiskThrottle(bytesPerSecond: nil, timeSource: clock, wait: { _ in }),
            timeSource: clock, logger: logger, secret: { (SystemRandom.seed(), SystemRandom.seed()) },
            hasWork: { [weak self] _ in self?.scheduleStep() },
            hasOutcome: { [weak self] lane in self?.wake(lane, after: 0) })
    }

    private func scheduleStep() {
        let longest: UInt64 = simulation.planner.faults.contains(.deleteTopic) ? 20_000_000 : 3_000_000
        simulation.schedule(after: simulation.random.next() % longest) { [weak self] in
            guard let self, let process, !process.isOver else { return }
            // Within a turn, so that a process that stands still makes no step either.
            process.runOnAnotherThread { [weak self] in self?.cleaner.runNext() }
        }
    }

    /// A lane waits for the disk: a cleaner thread may make its step in the middle of the lane's work.
    func interruptLane() {
        if !isStopped, simulation.random.chance(1, in: 2) { cleaner.runNext() }
    }

    /// In a turn of its own, as the step may have interrupted one.
    private func wake(_ lane: Int, after nanoseconds: UInt64) {
        simulation.schedule(after: nanoseconds) { [weak self] in
            self?.process?.run { [weak self] in
                if let self, !isStopped { hasOutcome(lane) }
            }
        }
    }

    /// Lanes look for dirty logs once a second, which is as long as a whole fault.
    func wakeLanesOften() {
        guard let process, !isStopped, !simulation.isCalm else { return }
        for lane in process.lanes.indices { wake(lane, after: 0) }
        simulation.schedule(after: 100_000_000) { [weak self] in self?.wakeLanesOften() }
    }

    func stop() {
        isStopped = true
        cleaner.stop()
    }
}
