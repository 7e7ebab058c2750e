public import Base
public import RecordFormat
internal import SystemIO

/// Compacts logs in the background, beginning with the log that has the largest uncompacted share. The work
/// alternates between the lanes (the threads that own the logs) and worker threads:
///
/// - A lane calls `maintain`. That swaps in a finished segment, or queues a compaction round for one of its
///   logs.
/// - A worker calls `runNext`. That runs one step of the most urgent queued round.
///
/// Each lane has at most one round at a time, so compaction needs extra disk space for only one new segment
/// per lane. A round is used by one thread at a time. Tests call both methods from one thread.
public final class LogCleaner: Sendable {
    private struct Offer: @unchecked Sendable {
        // @unchecked: only the thread that took this value out of the locked `state` uses `round`.
        let round: CleaningRound
        let lane: Int
    }

    private struct Outcome: @unchecked Sendable {
        // @unchecked: only the thread that took this value out of the locked `state` uses `round`.
        let round: CleaningRound
        let result: Result<CleaningRound.Step, CleaningError>
    }

    private struct State: Sendable {
        /// The compaction rounds that wait for a worker thread to run their next step.
        var waiting: [Offer] = []
        /// The cancellation flags of the rounds that workers are running, so that `stop` can cancel them.
        var running: [CleaningCancellation] = []
        var outcomes: [Int: Outcome] = [:]
        /// The lanes that have an unfinished compaction round, with its partition.
        var busyLanes: [Int: TopicPartition] = [:]
        /// For each lane (thread), the time of its next search for a log to compact, in monotonic
        /// nanoseconds.
        var nextLook: [Int: UInt64] = [:]
        /// The lanes that have logs to compact, but must wait for a checkpoint of these logs first.
        var heldLanes: Set<Int> = []
        var isStopped = false
        var configuration: CleanerConfiguration
    }

    private let throttle: DiskThrottle
    private let timeSource: any TimeSource
    private let logger: Logger
    private let secret: @Sendable () -> (UInt64, UInt64)
    private let hasWork: @Sendable (LogCleaner) -> Void
    private let hasOutcome: @Sendable (_ lane: Int) -> Void
    private let state: Locked<State>

    /// - Parameters:
    ///   - secret: generates the random 128-bit key with which record keys are hashed, once per compaction
    ///     round.
    ///   - hasWork: called when a compaction step is queued. A worker thread must then call `runNext`.
    ///   - hasOutcome: called when a step or a load has finished. The given lane (thread) must then call
    ///     `maintain` in a later turn.
    public init(
        configuration: CleanerConfiguration = CleanerConfiguration(), throttle: DiskThrottle,
        timeSource: any TimeSource, logger: Logger = .silent,
        secret: @escaping @Sendable () -> (UInt64, UInt64),
        hasWork: @escaping @Sendable (LogCleaner) -> Void = { _ in },
        hasOutcome: @escaping @Sendable (_ lane: Int) -> Void = { _ in }
    ) {
        state = Locked(State(configuration: configuration))
        self.throttle = throttle
        self.timeSource = timeSource
        self.logger = logger.named("cleaner")
        self.secret = secret
        self.hasWork = hasWork
        self.hasOutcome = hasOutcome
    }

    /// The settings that new compaction rounds use.
    public var configuration: CleanerConfiguration { state.withLock { $0.configuration } }

    /// Applies new settings to future rounds. The I/O rate limit and a shorter backoff take effect at once.
    public func reconfigure(_ configuration: CleanerConfiguration) {
        state.withLock { state in
            if configuration.backoffMilliseconds < state.configuration.backoffMilliseconds {
                state.nextLook.removeAll()
            }
            state.configuration = configuration
        }
        throttle.setRate(configuration.bytesPerSecond)
    }

    // MARK: The lanes' side

    /// Whether `maintain` has work for the lane. Takes constant time, whatever the number of logs.
    public func isDue(lane: Int) -> Bool {
        let now = timeSource.monotonicNanoseconds()
        return state.withLock { state in
            if state.outcomes[lane] != nil { return true }
            return !state.isStopped && state.busyLanes[lane] == nil && state.nextLook[lane] ?? 0 <= now
        }
    }

    /// Whether a round, even a cancelled one, may still write or remove files of the partition.
    public func isBusy(with partition: TopicPartition) -> Bool {
        state.withLock { $0.busyLanes.values.contains(partition) }
    }

    /// Postpones the lane's next search for a log to compact by `log.cleaner.backoff.ms`. A lane (thread)
    /// calls this instead of `maintain` if none of its logs uses compaction.
    /// - Returns: false if the lane must call `maintain` all the same, to end the round of a log that has
    ///   stopped using compaction.
    public func pass(lane: Int) -> Bool {
        let now = timeSource.monotonicNanoseconds()
        return state.withLock { state in
            state.nextLook[lane] = now.adding(milliseconds: state.configuration.backoffMilliseconds)
            return state.outcomes[lane] == nil
        }
    }

    /// Applies the result of the lane's finished compaction step, if there is one. If the lane then has no
    /// compaction running, queues one for the log that needs it most. The lane (the thread that owns `logs`)
    /// calls this about once a second and after `hasOutcome`.
    ///
    /// - Parameters:
    ///   - logs: the logs of the lane that use compaction or are being compacted.
    ///   - lane: identifies the lane among those that share this cleaner.
    ///   - worker: removes the files of a segment whose round was cancelled.
    /// - Returns: true if a log could be compacted once its recovery point is checkpointed. The first time
    ///   this happens, the next search for a log comes after one second instead of `log.cleaner.backoff.ms`.
    @discardableResult
    public func maintain(_ logs: [PartitionLog], lane: Int, worker: FileWorker = FileWorker()) -> Bool {
        if let outcome = state.withLock({ $0.outcomes.removeValue(forKey: lane) }) {
            settle(outcome, logs, lane: lane, worker)
        }
        let now = timeSource.monotonicNanoseconds()
        let isFree = state.withLock { state in
            !state.isStopped && state.busyLanes[lane] == nil && state.nextLook[lane] ?? 0 <= now
        }
        guard isFree else { return false }
        let hasRolled = rollOverdue(logs)
        guard let round = planDirtiest(of: logs, lane: lane) else {
            let isLoading = logs.contains { $0.cleaning.loadCount > 0 }
            let isHeld = logs.contains(where: isHeldByCheckpoint)
            state.withLock { state in
                let isNewlyHeld = isHeld && state.heldLanes.insert(lane).inserted
                if !isHeld { state.heldLanes.remove(lane) }
                let backoff = max(0, state.configuration.backoffMilliseconds)
                let pause =
                    isNewlyHeld || hasRolled || isLoading
                    ? min(backoff, Self.checkpointMilliseconds) : backoff
                state.nextLook[lane] = now.adding(milliseconds: pause)
            }
            return isHeld
        }
        let isTaken = state.withLock { state in
            guard !state.isStopped else { return false }
            state.busyLanes[lane] = round.plan.partition
            state.heldLanes.remove(lane)
            state.waiting.append(Offer(round: round, lane: lane))
            return true
        }
        if isTaken { hasWork(self) } else { give(up: round, .cancelled, logs, lane: lane) }
        return false
    }

    /// How long a lane waits for a roll or a requested checkpoint before it searches for a log to compact
    /// again.
    private static let checkpointMilliseconds: Int64 = 1_000

    /// The most logs that one search rolls, which keeps the lane's turn short.
    private static let maximumRollCount = 16

    /// - Returns: whether a log has rolled for `max.compaction.lag.ms`.
    private func rollOverdue(_ logs: [PartitionLog]) -> Bool {
        var count = 0
        for log in logs where count < Self.maximumRollCount {
            do throws(LogError) {
                if try log.compaction.rollIfOverdue(access(to: log)) { count += 1 }
            } catch {
                note(error, of: log)
            }
        }
        return count > 0
    }

    private func isHeldByCheckpoint(_ log: PartitionLog) -> Bool {
        guard let candidate = try? log.compaction.cleanability(afterCheckpoint: true, access(to: log)) else {
            return false
        }
        return candidate.isDue(log.configuration)
    }

    /// Plans a compaction round for the log that needs it most; nil if no log needs one. Logs that exceed
    /// `max.compaction.lag.ms` come first, then the log with the largest share of uncompacted bytes.
    private func planDirtiest(of logs: [PartitionLog], lane: Int) -> CleaningRound? {
        var best: (log: PartitionLog, cleanability: Cleanability)?
        for log in logs {
            do throws(LogError) {
                guard let candidate = try log.compaction.cleanability(access(to: log)),
                    candidate.isDue(log.configuration)
                else {
                    if !log.fileWork.hasJobs { log.cleaning.loadCount = 0 }
                    continue
                }
                if let best, !candidate.isMoreUrgent(than: best.cleanability) { continue }
                best = (log, candidate)
            } catch {
                note(error, of: log)
            }
        }
        guard let best else { return nil }
        do throws(LogError) {
            let plan = try best.log.compaction.plan(best.cleanability, access(to: best.log))
            return CleaningRound(plan, configuration: configuration, throttle: throttle, secret: secret())
        } catch {
            // Each search plans only one log, so a pause after the load would limit the lane's rate.
            note(error, of: best.log) { [self] in
                state.withLock { $0.nextLook[lane] = 0 }
                hasOutcome(lane)
            }
            return nil
        }
    }

    private func access(to log: PartitionLog) -> DiskAccess {
        log.fileWork.access(afterLoads: log.cleaning.loadCount)
    }

    /// Logs why compaction skips a log, or loads what the next search needs. Closed logs and offline
    /// directories are skipped silently.
    private func note(_ error: LogError, of log: PartitionLog, whenLoaded: @escaping () -> Void = {}) {
        switch error {
        case .directoryOffline, .closed, .awaitsFileWork: return
        case .notInMemory(let read):
            log.cleaning.loadCount += 1
            log.fileWork.load(read, then: whenLoaded)
        default:
            logger.log(
                .warn, "log skipped by compaction",
                [LogField("partition", log.partition), LogField("reason", error)])
        }
    }

    /// Handles the result of a compaction step, on the thread that owns the log. If the step produced a
    /// segment, swaps it in and queues the next step. Otherwise ends the compaction round.
    private func settle(_ outcome: Outcome, _ logs: [PartitionLog], lane: Int, _ worker: FileWorker) {
        let round = outcome.round
        guard let log = logs.first(where: { $0.cleaning.cancellation === round.plan.cancellation }) else {
            guard case .success(.group(let group)) = outcome.result else { return release(lane) }
            // The lane stays busy until the files are gone, because its next round may use their names.
            let (baseOffset, plan) = (group.baseOffset, round.plan)
            let discard = { @Sendable in CleanedSegmentWriter.discard(baseOffset, plan) }
            // The job fails only in a log directory that is offline.
            try? worker.start("compaction", in: plan.directory, for: self, discard) { _ in self.release(lane)
            }
            return
        }
        switch outcome.result {
        case .failure(let error): give(up: round, error, logs, lane: lane)
        case .success(.finished(let summary)):
            log.compaction.finish(round.plan, summary)
            release(lane)
        case .success(.group(let group)):
            // The next call of `maintain` tries again.
            guard log.compaction.prepareCommit(of: round.plan) else {
                return state.withLock { $0.outcomes[lane] = outcome }
            }
            commit(group, of: round, to: log, lane: lane)
        }
    }

    /// Swaps in a segment, and queues the round's next step when that is durable.
    private func commit(_ group: CleanedGroup, of round: CleaningRound, to log: PartitionLog, lane: Int) {
        var failure: CleaningError?
        do throws(LogError) {
            let isTaken = try log.compaction.commit(group, of: round.plan) { failure = $0.map { .log($0) } }
            if !isTaken { failure = .cancelled }
        } catch {
            failure = .log(error)
        }
        log.fileWork.after { [self] in
            if let failure { return give(up: round, failure, [log], lane: lane) }
            let offer = Offer(round: round, lane: lane)
            state.withLock { $0.waiting.append(offer) }
            hasWork(self)
        }
    }

    private func give(up round: CleaningRound, _ error: CleaningError, _ logs: [PartitionLog], lane: Int) {
        logs.first { $0.cleaning.cancellation === round.plan.cancellation }?.compaction.end(
            round.plan, because: error)
        release(lane)
        // After a temporary error, such as a full disk, back off before the next round.
        if case .cancelled = error { return }
        let pause = error.isPassing ? configuration.backoffMilliseconds : 0
        let next = timeSource.monotonicNanoseconds().adding(milliseconds: pause)
        state.withLock { $0.nextLook[lane] = next }
    }

    private func release(_ lane: Int) {
        state.withLock { state in
            state.busyLanes[lane] = nil
            state.nextLook[lane] = 0
        }
    }

    // MARK: The worker's side

    /// Runs one step of the most urgent queued round. May be called by several threads.
    /// - Returns: false if no round is queued.
    @discardableResult
    public func runNext() -> Bool {
        let offer: Offer? = state.withLock { state in
            guard !state.isStopped, let index = Self.mostUrgent(of: state.waiting) else { return nil }
            let offer = state.waiting.remove(at: index)
            state.running.append(offer.round.plan.cancellation)
            return offer
        }
        guard let offer else { return false }
        let result: Result<CleaningRound.Step, CleaningError>
        do throws(CleaningError) {
            result = .success(try offer.round.next())
        } catch {
            result = .failure(error)
        }
        state.withLock { state in
            state.running.removeAll { $0 === offer.round.plan.cancellation }
            state.outcomes[offer.lane] = Outcome(round: offer.round, result: result)
        }
        hasOutcome(offer.lane)
        return true
    }

    private static func mostUrgent(of offers: [Offer]) -> Int? {
        var best: Int?
        for index in offers.indices {
            let candidate = offers[index].round.plan.cleanability
            if let best, !candidate.isMoreUrgent(than: offers[best].round.plan.cleanability) { continue }
            best = index
        }
        return best
    }

    /// Stops all compaction: cancels the running steps and starts no new ones.
    public func stop() {
        state.withLock { state in
            state.isStopped = true
            for cancellation in state.running { cancellation.cancel() }
            for offer in state.waiting { offer.round.plan.cancellation.cancel() }
            state.waiting.removeAll()
        }
    }
}
