internal import SystemIO

/// Stands in for the threads that do a lane's file work. A test decides when each job runs, and when the lane
/// continues after it.
public final class SimulatedFileThreads {
    private var steps: [(isWork: Bool, body: () -> Void)] = []
    private var isWorking = false
    /// The syncs that the watched disk has seen outside of jobs, each with its path.
    public private(set) var laneSyncs: [String] = []

    /// Creates threads without a job.
    public init() {}

    /// Whether no job and no continuation waits.
    public var isIdle: Bool { steps.isEmpty }

    /// Queues a job and its continuation.
    public func add(_ work: @escaping () -> Void, then: @escaping () -> Void) {
        steps += [(true, work), (false, then)]
    }

    /// Runs the next job or continuation, if there is one.
    public func step() {
        guard !steps.isEmpty else { return }
        let (isWork, body) = steps.removeFirst()
        if isWork { run(body) } else { body() }
    }

    /// Runs steps until none is left.
    public func runAll() { while !isIdle { step() } }

    /// Runs `work` now, as another thread than the lane.
    public func run(_ work: () throws -> Void) rethrows {
        isWorking = true
        defer { isWorking = false }
        try work()
    }

    /// Records from now on the syncs of `disk` that the lane waits for.
    public func watch(_ disk: SimulatedDisk) {
        disk.beforeOperation = { [weak self] operation, path in
            guard let self, !isWorking, operation == .sync || operation == .syncDirectory else { return }
            laneSyncs.append("\(operation) \(path)")
        }
    }
}
