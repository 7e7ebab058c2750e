public import Base
internal import RecordFormat
internal import SystemIO

/// Compacts logs, the dirtiest first, without blocking their lanes. Lanes and workers alternate:
///
/// - A lane calls `maintain`, which commits the lane's finished step or queues a round for its dirtiest log.
/// - A worker calls `runNext`, which runs one step of the most urgent queued round.
///
/// A lane has one round at a time, so at most one group of segments per lane is on disk twice. Threads share
/// only values and rounds, and a round is owned by one thread at a time. Tests drive both sides from one
/// thread.
public final class LogCleaner: Sendable {
    private struct Offer: @unchecked Sendable {
        // @unchecked: only the thread that removed the offer from `state` uses its round.
        let round: CleaningRound
        let lane: Int
    }

    private struct Outcome: @unchecked Sendable {
        // @unchecked: only the lane that removed the outcome from `state` uses its round.
        let round: CleaningRound
        let result: Result<CleaningRound.Step, CleaningError>
    }

    private struct State: Sendable {
        /// Rounds that wait for a worker: new ones, and those whose latest group was committed.
        var waiting: [Offer] = []
        /// The cancellation flags of the rounds that workers are running, so that `stop` can cancel them.
        var running: [CleaningCancellation] = []
        var outcomes: [Int: Outcome] = [:]
        /// The lanes that have an unfinished compaction round.
        var busyLanes: Set<Int> = []
        /// When each lane next searches for a log to compact, in monotonic nanoseconds.
        var nextLook: [Int: UInt64] = [:]
        /// The lanes whose last search found only logs that need a checkpoint before they can be compacted.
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
    ///   - secret: generates 128 random bits that key the hash of record keys, once per round.
    ///   - hasWork: called on a lane when `runNext` has a step to run.
    ///   - hasOutcome: called by `runNext` when a step has finished, so that the lane calls `maintain`.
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
            return !state.isStopped && !state.busyLanes.contains(lane) && state.nextLook[lane] ?? 0 <= now
        }
    }

    /// Postpones the lane's next search by `log.cleaner.backoff.ms`. For a lane without compacted logs.
    public func pass(lane: Int) {
        let now = timeSource.monotonicNanoseconds()
        state.withLock { state in
            state.nextLook[lane] = now.adding(milliseconds: state.configuration.backoffMilliseconds)
        }
    }

    /// Commits the lane's finished compaction step, and queues a round for its dirtiest log if it has none.
    /// Called on the lane about once a second and after `hasOutcome`.
    ///
    /// - Parameters:
    ///   - logs: all logs of the lane.
    ///   - lane: identifies the lane among those that share this cleaner.
    /// - Returns: true if a log would be due for compaction after a checkpoint. The first time, the lane
    ///   searches again after one second instead of the full backoff.
    @discardableResult
    public func maintain(_ logs: [PartitionLog], lane: Int) -> Bool {
        if let outcome = state.withLock({ $0.outcomes.removeValue(forKey: lane) }) {
            settle(outcome, logs, lane: lane)
        }
        let now = timeSource.monotonicNanoseconds()
        let isFree = state.withLock { state in
            !state.isStopped && !state.busyLanes.contains(lane) && state.nextLook[lane] ?? 0 <= now
        }
        guard isFree else { return false }
        guard let round = planDirtiest(of: logs) else {
            let isHeld = logs.contains(where: isHeldByCheckpoint)
            state.withLock { state in
                let isNews = isHeld && state.heldLanes.insert(lane).inserted
                if !isHeld { state.heldLanes.remove(lane) }
                let backoff = max(0, state.configuration.backoffMilliseconds)
                let pause = isNews ? min(backoff, Self.checkpointMilliseconds) : backoff
                state.nextLook[lane] = now.adding(milliseconds: pause)
            }
            return isHeld
        }
        let isTaken = state.withLock { state in
            guard !state.isStopped else { return false }
            state.busyLanes.insert(lane)
            state.heldLanes.remove(lane)
            state.waiting.append(Offer(round: round, lane: lane))
            return true
        }
        if isTaken { hasWork(self) } else { give(up: round, .cancelled, logs, lane: lane) }
        return false
    }

    /// How long a lane waits for a requested checkpoint before it searches for a log to compact again.
    private static let checkpointMilliseconds: Int64 = 1_000

    private func isHeldByCheckpoint(_ log: PartitionLog) -> Bool {
        guard let candidate = try? log.cleanability(afterCheckpoint: true) else { return false }
        return candidate.isDue(log.configuration)
    }

    /// Begins a round of the log that needs it most: an overdue one first, then the one with the largest
    /// share of dirty bytes. Nil when none is due.
    private func planDirtiest(of logs: [PartitionLog]) -> CleaningRound? {
        var best: (log: PartitionLog, cleanability: Cleanability)?
        for log in logs {
            do throws(LogError) {
                guard let candidate = try log.cleanability(), candidate.isDue(log.configuration) else {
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
            return CleaningRound(
                try best.log.planCleaning(best.cleanability), configuration: configuration,
                throttle: throttle,
                secret: secret())
        } catch {
            note(error, of: best.log)
            return nil
        }
    }

    /// Logs why compaction skips a log. Closed logs and offline directories are skipped silently.
    private func note(_ error: LogError, of log: PartitionLog) {
        switch error {
        case .directoryOffline, .closed: return
        default:
            logger.log(
                .warn, "log passed over by compaction",
                [LogField("partition", log.partition), LogField("reason", error)])
        }
    }

    /// Handles a finished step on the lane: commits its group and requeues the round, or ends the round.
    private func settle(_ outcome: Outcome, _ logs: [PartitionLog], lane: Int) {
        let round = outcome.round
        guard let log = logs.first(where: { $0.cleaning.cancellation === round.plan.cancellation }) else {
            if case .success(.group(let group)) = outcome.result {
                CleanedSegmentWriter.discard(group.baseOffset, round.plan)
            }
            return give(up: round, .cancelled, logs, lane: lane)
        }
        switch outcome.result {
        case .failure(let error): give(up: round, error, logs, lane: lane)
        case .success(.finished(let summary)):
            log.finishCleaning(round.plan, summary)
            release(lane)
        case .success(.group(let group)):
            do throws(LogError) {
                guard try log.commit(group, of: round.plan) else {
                    return give(up: round, .cancelled, logs, lane: lane)
                }
            } catch {
                return give(up: round, .log(error), logs, lane: lane)
            }
            state.withLock { $0.waiting.append(Offer(round: round, lane: lane)) }
            hasWork(self)
        }
    }

    private func give(up round: CleaningRound, _ error: CleaningError, _ logs: [PartitionLog], lane: Int) {
        logs.first { $0.cleaning.cancellation === round.plan.cancellation }?.endCleaning(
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
            state.busyLanes.remove(lane)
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
