import LogStorage
import SimulationKit
import SystemIO
import Transport

@testable import Broker
@testable import BrokerCore

/// The threads of a node that wait for its disk, as events of the simulation.
final class SimulatedDiskThreads: @unchecked Sendable {
    // @unchecked: everything runs on the thread of the simulation.

    private weak var process: LaneProcess?
    private unowned let server: SimulatedServer

    init(_ process: LaneProcess, _ server: SimulatedServer) {
        self.process = process
        self.server = server
    }

    /// A job of file work and its continuation are two events.
    func forFileWork(continuingOn lane: Lane) -> FileWorker.Submit {
        { [self] _, work, then in
            run(onDiskFor: 0...3_000_000) { [self] in
                work()
                guard let simulation = process?.simulation else { return }
                nonisolated(unsafe) let then = then
                simulation.schedule(after: simulation.random.next() % 1_000_000) { [self] in
                    process?.run { lane.perform { then() } }
                }
            }
        }
    }

    var forMonitors: DiskThreads {
        DiskThreads(
            watch: { [self] _, nanoseconds, look in
                watch(every: nanoseconds, look)
                return true
            },
            probe: { [self] _, work in
                run(onDiskFor: server.pace.sync, work)
                return true
            })
    }

    private func watch(every nanoseconds: UInt64, _ look: @escaping () -> Bool) {
        run(after: nanoseconds) { [self] in if look() { watch(every: nanoseconds, look) } }
    }

    private func run(onDiskFor nanoseconds: ClosedRange<UInt64>, _ work: @escaping () -> Void) {
        guard let simulation = process?.simulation else { return }
        let now = simulation.clock.monotonicNanoseconds()
        let wait = server.beginning(ofRequestAt: now) - now
        run(after: wait + UInt64.random(in: nanoseconds, using: &simulation.random), work)
    }

    private func run(after nanoseconds: UInt64, _ work: @escaping () -> Void) {
        process?.simulation.schedule(after: nanoseconds) { [self] in process?.runOnAnotherThread(work) }
    }
}
