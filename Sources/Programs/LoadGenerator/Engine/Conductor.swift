import Base
internal import CommandSupport
@_spi(Commands) import DMQClient
import SystemIO
internal import TextFormats

/// Keeps the machines of a run in step. Several times a second they add up their counts, and all decide by
/// these sums alone, so that they decide alike. A single machine does the same by itself.
final class Conductor {
    /// Work of this machine that the others wait for.
    final class Job<Value: Sendable>: Sendable {
        private let outcome: Locked<Result<Value, any Error>?>
        private let task: Task<Void, Never>

        init(_ work: @escaping @Sendable () async throws -> Value) {
            let outcome = Locked<Result<Value, any Error>?>(nil)
            self.outcome = outcome
            task = Task.detached {
                let result: Result<Value, any Error>
                do { result = .success(try await work()) } catch { result = .failure(error) }
                outcome.withLock { $0 = result }
            }
        }

        var result: Result<Value, any Error>? { outcome.withLock { $0 } }
        var error: (any Error)? { if case .failure(let error) = result { error } else { nil } }

        var counts: Counts {
            var counts = Counts()
            if case nil = result { counts[.busy] = 1 } else if error != nil { counts[.broken] = 1 }
            return counts
        }

        func cancel() { task.cancel() }
    }

    /// How long a run that was interrupted waits for anything.
    static let graceNanoseconds: UInt64 = 5_000_000_000

    let client: Client
    /// Nil for a single machine, and after the others were lost.
    private(set) var meeting: Meeting?
    /// Why the other machines were lost.
    private(set) var meetingFailure: String?
    /// Whether any machine has got a signal.
    private(set) var isInterrupted = false
    /// Whether a machine has given up a wait since then.
    private(set) var hasWaitedInVain = false
    private let isSignalled: @Sendable () -> Bool
    private let status: StatusLine?

    init(_ client: Client, showsProgress: Bool, isSignalled: @escaping @Sendable () -> Bool) {
        (self.client, self.isSignalled) = (client, isSignalled)
        status = showsProgress ? StatusLine() : nil
    }

    var now: UInt64 { SystemClock().monotonicNanoseconds() }
    var place: Int { meeting?.place ?? 0 }
    var machineCount: Int { meeting?.machineCount ?? 1 }
    /// Whether the run must end early.
    var isStopping: Bool { isInterrupted || meetingFailure != nil }

    func show(_ text: @autoclosure () -> String) { status?.show(text()) }
    func eraseStatus() { status?.erase() }

    /// Waits for the other machines.
    func meet(at topic: String, _ place: MeetingPlace, count: Int, purpose: [String]) async throws {
        let visit = try await place.visit(topic)
        let meeting = try Meeting(client.configuration, visit, id: place.machineID, isSignalled: isSignalled)
        do {
            try await meeting.assemble(count: count, purpose: purpose) { present in
                if isSignalled() { throw LoadError.interrupted }
                try await place.checkLasts(visit)
                show("waiting for machines: \(present) of \(count) are here")
            }
        } catch {
            await meeting.close()
            throw error
        }
        self.meeting = meeting
    }

    /// - Parameter waits: for the other machines to leave too.
    func leaveMeeting(waits: Bool) async {
        await withMeeting { try await $0.leave(waits: waits) }
        await meeting.take()?.close()
    }

    /// Takes a step of the meeting, if there is one. After a failure this machine goes on alone, so that it
    /// keeps its results.
    @discardableResult
    func withMeeting<Value>(_ step: (Meeting) async throws -> Value) async -> Value? {
        guard let meeting else { return nil }

        do {
            return try await step(meeting)
        } catch {
            (self.meeting, meetingFailure) = (nil, "\(error)")
            await meeting.close()
            return nil
        }
    }

    /// Waits a moment.
    /// - Returns: the sum of what `own` returns on all machines.
    func tick(_ own: () -> Counts) async -> Counts {
        try? await client.pause(milliseconds: meeting == nil ? 10 : 200)
        return await sum(own())
    }

    func sum(_ own: Counts) async -> Counts {
        var own = own
        own[.interrupted] = isSignalled() ? 1 : 0
        let all = await withMeeting { try await $0.gather(own.write) }
        let sum = all?.reduce(Counts()) { $0 + Counts($1) } ?? own
        if sum[.interrupted] > 0 { isInterrupted = true }
        if isInterrupted, sum[.impatient] > 0 { hasWaitedInVain = true }
        return sum
    }

    /// Runs a part of the preparations, and returns when all machines have finished theirs.
    func together<Value: Sendable>(_ title: String, _ work: @escaping @Sendable () async throws -> Value)
        async throws -> Value
    {
        let job = Job(work)
        var stopTime: UInt64?
        await wait(title, until: stopTime.map { $0 + Self.graceNanoseconds } ?? .max, counts: job.counts) {
            if isStopping || $0[.broken] > 0 {
                job.cancel()
                stopTime = stopTime ?? now
            }
            return true
        }
        try checkGoesOn()
        if let error = job.error, !(error is CancellationError) { throw error }
        guard stopTime == nil, let result = job.result else {
            throw LoadError.cluster("another machine has failed while \(title)")
        }
        return try result.get()
    }

    /// Runs work on the first machine alone, and gives its result to all.
    /// - Parameter nanoseconds: how long it may take.
    func delegate(_ title: String, nanoseconds: UInt64, _ work: @escaping @Sendable () async throws -> Counts)
        async -> Result<Counts, LoadError>
    {
        if isStopping { return .failure(.cluster("the run has ended early")) }
        let (isFirst, deadline) = (place == 0, now + nanoseconds)
        let job = Job { isFirst ? try await work() : Counts() }
        defer { job.cancel() }
        let sum = await wait(title, until: deadline, counts: job.countsAndFindings) {
            !isStopping && $0[.broken] == 0
        }
        if isStopping { return .failure(.cluster("the run has ended early")) }
        if sum[.broken] > 0 {
            return .failure(.cluster(job.error.map { "\($0)" } ?? "the first machine has failed"))
        }
        return sum[.busy] == 0 ? .success(sum) : .failure(.cluster("the brokers do not answer"))
    }

    /// Runs a part of the end, and waits a short while for all machines to finish theirs.
    func finish(_ title: String, _ work: @escaping @Sendable () async -> Void) async {
        let (job, deadline) = (Job(work), now + 2 * Self.graceNanoseconds)
        await wait(title, until: deadline, counts: job.counts)
    }

    /// Waits until no machine is busy, or the deadline of one has passed.
    /// - Parameters:
    ///   - deadline, counts: of this machine; evaluated again for each tick.
    ///   - goesOn: gets the sum of each tick, and can end the wait.
    /// - Returns: the last sum.
    @discardableResult
    private func wait(
        _ title: String, until deadline: @autoclosure () -> UInt64, counts: @autoclosure () -> Counts,
        goesOn: (Counts) -> Bool = { _ in true }
    ) async -> Counts {
        let start = now
        while true {
            let sum = await tick {
                var own = counts()
                if now > deadline() { own[.impatient] = 1 }
                return own
            }
            guard goesOn(sum), sum[.busy] > 0, sum[.impatient] == 0 else { return sum }
            show("\(title)  \((now - start) / 1_000_000_000) s")
        }
    }

    /// Throws if the run must end before it has a result.
    func checkGoesOn() throws(LoadError) {
        if isInterrupted { throw .interrupted }
        if let meetingFailure { throw .cluster(meetingFailure) }
    }
}

extension Conductor.Job<Counts> {
    /// The findings of a job that has succeeded, and otherwise its `counts`.
    fileprivate var countsAndFindings: Counts {
        // Read first, so that a job that ends meanwhile never counts as finished without its findings.
        let state = counts
        if case .success(let found)? = result { return found }
        return state
    }
}
