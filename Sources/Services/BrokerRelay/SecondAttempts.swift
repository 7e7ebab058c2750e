internal import Base
internal import ObjectStore
internal import Transport

/// Repeats an upload or a download that takes much longer than usual, beside its first attempt. A few
/// requests in a thousand take seconds in S3, and a second one rarely does (decision 0084).
final class SecondAttempts: Sendable {
    /// One request. It may end early once `isWanted` returns false.
    typealias Attempt<Value> =
        @Sendable (any ObjectStore, _ isWanted: () -> Bool) throws(ObjectStoreError) -> Value

    /// The clock and the timers of the lane that begins a transfer.
    struct Timing {
        let clock: any TimeSource
        /// See `RelayLimits.timeout`.
        let timeout: Int64
        let schedule: (_ milliseconds: Int64, @escaping () -> Void) -> Void
    }

    private struct State {
        /// A moving average of the time until the first success, in milliseconds.
        var usualTime: Int64 = 0
        /// Each transfer adds one, and a second attempt takes `cost`.
        var credit = SecondAttempts.creditLimit
        var count = 0
    }

    /// The attempts of one transfer. Only running requests keep it, and with it their buffers and files.
    private final class Race<Value>: Sendable {
        private let state = Locked((runningCount: 1, isOver: false))
        let makeSecond: @Sendable () -> Attempt<Value>?
        private let then: @Sendable (Result<Value, ObjectStoreError>) -> Void

        init(
            _ makeSecond: @escaping @Sendable () -> Attempt<Value>?,
            then: @escaping @Sendable (Result<Value, ObjectStoreError>) -> Void
        ) {
            self.makeSecond = makeSecond
            self.then = then
        }

        var isOver: Bool { state.withLock { $0.isOver } }

        /// - Returns: false if the transfer has already ended.
        func join() -> Bool {
            state.withLock { state in
                if !state.isOver { state.runningCount += 1 }
                return !state.isOver
            }
        }

        /// The first success decides, or else the last failure.
        func finish(_ result: Result<Value, ObjectStoreError>) {
            let isSuccess = if case .success = result { true } else { false }
            let decides = state.withLock { state in
                state.runningCount -= 1
                guard isSuccess || state.runningCount == 0 else { return false }
                return !exchange(&state.isOver, with: true)
            }
            if decides { then(result) }
        }
    }

    private let bucket: RelayStore
    private let purpose: RelayStore.Purpose
    private let state = Locked(State())

    /// A bucket that is slow for all requests, or a full link, gets at most a tenth more of them.
    private static let cost = 10
    /// A pause of this machine delays all running transfers, and must leave credit for a slow request.
    private static let creditLimit = 20 * cost
    /// Shorter delays come from the scheduling of this machine.
    private static let leastDelayMilliseconds: Int64 = 50

    init(_ bucket: RelayStore, _ purpose: RelayStore.Purpose) {
        self.bucket = bucket
        self.purpose = purpose
    }

    /// The second attempts so far.
    var count: Int { state.withLock { $0.count } }

    /// - Parameters:
    ///   - second: called on the lane when a second attempt is due; returns nil if there can be none.
    ///   - then: called once, on any thread.
    func run<Value>(
        _ first: @escaping Attempt<Value>, second: @escaping @Sendable () -> Attempt<Value>?,
        _ timing: Timing,
        then: @escaping @Sendable (Result<Value, ObjectStoreError>) -> Void
    ) {
        let (clock, timeout, start) = (timing.clock, timing.timeout, timing.clock.monotonicNanoseconds())
        let race = Race(second) { [self] result in
            if case .success = result {
                let time = min((clock.monotonicNanoseconds() - start).millisecondsRoundedUp, timeout)
                state.withLock { $0.usualTime += (time - $0.usualTime) / 8 }
            }
            then(result)
        }
        let usualTime = state.withLock { state in
            state.credit = min(state.credit + 1, Self.creditLimit)
            return state.usualTime
        }
        // The second attempt has at least a third of the time-out.
        let delay = min(max(2 * usualTime, timeout / 6, Self.leastDelayMilliseconds), timeout * 2 / 3)
        timing.schedule(delay) { [self, weak race] in
            if let race { beginSecond(in: race) }
        }
        begin(first, in: race)
    }

    private func beginSecond<Value>(in race: Race<Value>) {
        guard !race.isOver, state.withLock({ $0.credit >= Self.cost }), let attempt = race.makeSecond(),
            race.join()
        else { return }
        state.withLock { state in
            state.credit -= Self.cost
            state.count += 1
        }
        begin(attempt, in: race)
    }

    private func begin<Value>(_ attempt: @escaping Attempt<Value>, in race: Race<Value>) {
        bucket.run(purpose) { store throws(ObjectStoreError) -> Value in
            if race.isOver { throw ObjectStoreError(.cancelled, "another attempt has succeeded") }
            return try attempt(store) { !race.isOver }
        } then: {
            race.finish($0)
        }
    }
}

extension SecondAttempts.Timing {
    init(_ lane: Lane, _ limits: RelayLimits) {
        self.init(clock: lane.timeSource, timeout: limits.timeout) {
            lane.schedule(afterMilliseconds: $0, $1)
        }
    }
}
