internal import Base
internal import ObjectStore
internal import Synchronization

/// A circuit breaker, which decides for all lanes whether the bucket is used. Times are nanoseconds of the
/// lanes' clock.
///
/// | state | on | next |
/// | --- | --- | --- |
/// | working | an error, or a missed deadline | suspended |
/// | suspended | records for the bucket, after a pause | probing |
/// | probing | a small object is written and read in time | working |
/// | probing | any other result | suspended, for twice as long |
final class RelayBreaker: Sendable {
    private struct State {
        var reason = ""
        var failureCount = 0
        var pauses = Backoff(first: 1_000, longest: 30_000)
        /// Nil while a probe runs.
        var probeTime: UInt64?
        var resumeTime: UInt64 = 0
        /// When records last had to go directly.
        var bypassTime: UInt64?
        var obstacle: (reason: String, time: UInt64)?
    }

    /// Counts the changes between working and suspended, so it is even while the bucket works.
    private let changeCount: Atomic<Int>
    private let state: Locked<State>
    private let logger: Logger

    /// After working for so long the pauses begin anew, so that rare slow requests cost only the first one.
    private static let stableMilliseconds: Int64 = 5_000
    /// Health is silent once no records have gone directly for so long.
    private static let reportMilliseconds: Int64 = 60_000

    /// - Parameter lastingFailure: why the bucket will never work.
    init(lastingFailure: String? = nil, _ logger: Logger) {
        changeCount = Atomic(lastingFailure == nil ? 0 : 1)
        state = Locked(State(reason: lastingFailure ?? ""))
        self.logger = logger
    }

    /// A transfer remembers this. It is cancelled when the period ends, and its failure no longer counts.
    var period: Int { changeCount.load(ordering: .relaxed) }
    var isWorking: Bool { period.isMultiple(of: 2) }
    var failureCount: Int { state.withLock { $0.failureCount } }

    func isWorking(since begun: Int) -> Bool { begun == period && begun.isMultiple(of: 2) }

    /// Spares the bucket a request whose records have already gone directly.
    func check(_ begun: Int) throws(ObjectStoreError) {
        if !isWorking(since: begun) { throw ObjectStoreError(.cancelled, "the bucket is suspended") }
    }

    /// Why records go directly; nil if none do.
    func failure(now: UInt64) -> String? {
        state.withLock { state in
            func isRecent(_ time: UInt64?) -> Bool {
                time.map { now < $0.adding(milliseconds: Self.reportMilliseconds) } ?? false
            }
            if !isWorking, isRecent(state.bypassTime) { return state.reason }
            return isRecent(state.obstacle?.time) ? state.obstacle?.reason : nil
        }
    }

    /// Some records go directly although the bucket may work.
    func noteObstacle(_ reason: String, now: UInt64) { state.withLock { $0.obstacle = (reason, now) } }

    func noteFailure(_ error: ObjectStoreError, in begun: Int, now: UInt64) {
        // The bucket is not to blame if a log was truncated, or the node stops.
        if error.kind == .unreadableSource || error.kind == .cancelled { return }
        let isFirst = state.withLock { state in
            guard isWorking(since: begun) else { return false }
            changeCount.add(1, ordering: .relaxed)
            if now > state.resumeTime.adding(milliseconds: Self.stableMilliseconds) { state.pauses.reset() }
            (state.reason, state.bypassTime) = (error.description, now)
            state.failureCount += 1
            state.probeTime = now.adding(milliseconds: state.pauses.next())
            return true
        }
        if isFirst {
            logger.log(.warn, "replication through the bucket suspended", [LogField("reason", error)])
        }
    }

    /// Records go directly.
    /// - Returns: true if the caller has to probe the bucket, and to call `noteProbe`.
    func noteBypass(now: UInt64) -> Bool {
        state.withLock { state in
            state.bypassTime = now
            guard let time = state.probeTime, time <= now else { return false }
            invariant(!isWorking, "a probe is due while the bucket works")
            state.probeTime = nil
            return true
        }
    }

    func noteProbe(_ result: Result<Void, ObjectStoreError>, now: UInt64) {
        state.withLock { state in
            invariant(!isWorking && state.probeTime == nil, "a probe ends that has not begun")
            if case .failure(let error) = result {
                state.reason = error.description
                state.probeTime = now.adding(milliseconds: state.pauses.next())
            } else {
                state.resumeTime = now
                changeCount.add(1, ordering: .relaxed)
            }
        }
        if case .success = result { logger.log(.info, "replication through the bucket resumed", []) }
    }
}
