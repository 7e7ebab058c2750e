internal import Base

/// The keys of a token issuer as this node knows them. They are loaded when a login needs them, by the thread
/// that waits for it. Any thread.
///
/// | a login comes | |
/// | --- | --- |
/// | and the keys are up to date | nothing is loaded |
/// | with a key that is not known | the login waits for new keys |
/// | and the keys are older than the refresh time | the login waits for new keys |
/// | and the last attempt to load them has failed | it is repeated, but the login does not wait |
///
/// After an attempt that has not brought the key that was looked for, the next one has to wait; longer each
/// time, so that made-up tokens do not become requests to the issuer.
public final class KeySetCache: Sendable {
    /// What has to be done before a token is checked.
    public enum Demand: Hashable, Sendable { case none, load, loadAndWait }

    private struct State {
        var keys: KeySet?
        /// When the last attempt to load them ended, in nanoseconds of the monotonic clock.
        var attemptedAt: UInt64?
        var hasFailed = false
        var fruitlessCount = 0
    }

    private let state = Locked(State())
    private let refreshMilliseconds: Int64
    private let pauseMilliseconds: ClosedRange<Int64>
    private let fetch: @Sendable () throws(TokenError) -> KeySet

    /// - Parameters:
    ///   - refreshMilliseconds: after how long the keys are loaded again.
    ///   - pauseMilliseconds: the shortest and the longest pause after an attempt in vain.
    ///   - fetch: loads the keys. May take seconds.
    public init(
        refreshMilliseconds: Int64, pauseMilliseconds: ClosedRange<Int64>,
        _ fetch: @escaping @Sendable () throws(TokenError) -> KeySet
    ) {
        self.refreshMilliseconds = refreshMilliseconds
        self.pauseMilliseconds = pauseMilliseconds
        self.fetch = fetch
    }

    var keys: KeySet? { state.withLock { $0.keys } }

    /// - Parameter now: nanoseconds of the monotonic clock.
    func demand(for token: JSONWebToken, now: UInt64) -> Demand {
        state.withLock { state in
            guard let attemptedAt = state.attemptedAt else { return .loadAndWait }
            let passed = Int64(clamping: (now > attemptedAt ? now - attemptedAt : 0) / 1_000_000)
            let isPaused = passed < pause(state)
            guard let keys = state.keys, keys.hasKey(for: token) else {
                return isPaused ? .none : .loadAndWait
            }
            if state.hasFailed { return isPaused ? .none : .load }
            return passed >= refreshMilliseconds ? .loadAndWait : .none
        }
    }

    private func pause(_ state: State) -> Int64 {
        Backoff(first: pauseMilliseconds.lowerBound, longest: pauseMilliseconds.upperBound)
            .pause(after: state.fruitlessCount)
    }

    /// Loads the keys, unless that was done since the demand was found. Waits: not for lanes.
    /// - Parameters:
    ///   - token: a token whose key is looked for; nil: none in particular.
    ///   - askedAt: when the demand was found, in nanoseconds of the monotonic clock.
    /// - Throws: why there are no new keys. The old ones go on to be valid.
    func load(for token: JSONWebToken?, askedAt: UInt64, _ clock: any TimeSource) throws(TokenError) {
        let isDone = state.withLock { $0.attemptedAt.map { $0 >= askedAt } ?? false }
        if isDone { return }
        let result = Result { () throws(TokenError) in try fetch() }
        let now = clock.monotonicNanoseconds()
        state.withLock { state in
            state.attemptedAt = now
            var isFruitless = true
            switch result {
            case .success(let keys):
                state.keys = keys
                state.hasFailed = false
                isFruitless = token.map { !keys.hasKey(for: $0) } ?? false
            case .failure: state.hasFailed = true
            }
            state.fruitlessCount = isFruitless ? state.fruitlessCount + 1 : 0
        }
        _ = try result.get()
    }
}
