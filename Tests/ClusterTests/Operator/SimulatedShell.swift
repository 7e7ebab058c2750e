import Base
import SystemIO
import TextFormats

@testable import ClusterTools
@testable import DMQClient
@testable import DMQProgram

/// Runs the real `dmq` from its arguments, on the thread and in the time of a simulation.
final class SimulatedShell {
    /// What a command has printed, and its exit status.
    struct Outcome: Sendable {
        var status: Int32?
        var output = ""
        var errors = ""

        var lines: [Substring] { output.split(separator: "\n") }
        /// Whether the command was refused for lack of `--yes`.
        var needsConsent: Bool { status == 1 && errors.contains("add --yes") }
        /// The lines of `--json`.
        var rows: [OrderedJSON] { lines.compactMap { OrderedJSON(parsing: Array($0.utf8)) } }
    }

    private unowned let simulation: ClusterSimulation
    private let executor: SimulatedExecutor
    private let threads: ClientThreads

    /// Far longer than the time-outs that the operator gives.
    private static let limitMilliseconds: UInt64 = 60_000

    /// - Parameter process: has the connections of the commands.
    init(_ process: LaneProcess) {
        simulation = process.simulation
        executor = SimulatedExecutor(process)
        threads = ClientThreads(process.group)
    }

    /// Runs the simulation until the command has ended.
    /// - Parameter server: the machine whose disk the command may open.
    // Swift 6.3 specializes `withValue` in release builds to code that crashes.
    @_optimize(none)
    func run(_ arguments: [String], on server: SimulatedServer? = nil) -> Outcome {
        let (outcome, executor) = (Locked(Outcome()), executor)
        var host = CommandHost()
        host.clock = simulation.clock
        host.executor = executor
        host.wait = { await executor.pause(milliseconds: $0) }
        host.capture = { stream, bytes in
            let text = String(decoding: bytes, as: UTF8.self)
            outcome.withLock { if stream == .output { $0.output += text } else { $0.errors += text } }
        }
        if let server { host.fileSystem = server.disk.mount() }
        // The lane's callbacks print too, so the values must hold beyond the task.
        CommandHost.$current.withValue(host) {
            ClientThreads.$borrowed.withValue(threads) {
                Task(executorPreference: executor) {
                    let status = await Program.run(arguments)
                    outcome.withLock { $0.status = status }
                }
                simulation.run(milliseconds: Self.limitMilliseconds) { outcome.withLock { $0.status != nil } }
                // Closing the client ends the tasks that the command has left.
                simulation.run(milliseconds: 1)
            }
        }
        server?.disk.killProcesses(&simulation.random)
        let result = outcome.withLock { $0 }
        if result.status == nil { simulation.fail("dmq \(arguments.joined(separator: " ")) does not end") }
        return result
    }
}

/// Makes each step of a task an event of the simulation.
private final class SimulatedExecutor: TaskExecutor, @unchecked Sendable {
    // @unchecked: everything runs on the thread of the simulation, which `enqueue` checks.

    private weak var process: LaneProcess?
    private let isOwnThread: () -> Bool

    init(_ process: LaneProcess) {
        self.process = process
        let thread = JoinableThread.currentIdentity
        isOwnThread = { JoinableThread.currentIdentity == thread }
    }

    func enqueue(_ job: consuming ExecutorJob) {
        invariant(isOwnThread(), "a command uses a thread or a task without the executor of CommandHost")
        let job = UnownedJob(job)
        process?.simulation.schedule(after: 0) { [self] in
            job.runSynchronously(on: asUnownedTaskExecutor())
            // The step may have given the lane work.
            process?.run()
        }
    }

    func pause(milliseconds: Int64) async {
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            guard let process else { return continuation.resume() }
            process.simulation.schedule(after: .nanoseconds(milliseconds: milliseconds)) {
                continuation.resume()
            }
        }
    }
}
