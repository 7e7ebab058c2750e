public import Base

/// Limits the disk bandwidth of background work (`log.cleaner.io.max.bytes.per.second`,
/// `replica.alter.log.dirs.io.max.bytes.per.second`). Thread-safe; shared by all threads that do such work.
///
/// Each call of `admit` delays the next one by the time that its bytes take at the configured rate. So in any
/// interval the rate is exceeded by at most the bytes of one call.
public final class DiskThrottle: Sendable {
    private struct State: Sendable {
        var bucket = LeakyBucket(creditSeconds: 0)
        var bytesPerSecond: Double?
    }

    private let timeSource: any TimeSource
    private let wait: @Sendable (_ nanoseconds: UInt64) -> Void
    private let state: Locked<State>
    /// The longest single wait, in nanoseconds, so that a waiting thread notices a change of the rate.
    private static let longestWait: UInt64 = 1_000_000_000
    /// The longest delay that one call of `admit` can cause, however low the rate.
    private static let longestDelaySeconds = 3600.0

    /// - Parameters:
    ///   - bytesPerSecond: read and written together; nil: without limit.
    ///   - wait: blocks the calling thread for about this long; it may return early.
    public init(
        bytesPerSecond: Double?, timeSource: any TimeSource,
        wait: @escaping @Sendable (_ nanoseconds: UInt64) -> Void
    ) {
        invariant(
            (bytesPerSecond ?? 1) > 0, "a throttle of \(bytesPerSecond ?? 0) bytes a second lets nothing pass"
        )
        state = Locked(State(bytesPerSecond: bytesPerSecond))
        self.timeSource = timeSource
        self.wait = wait
    }

    /// The current rate limit; nil if there is none.
    public var bytesPerSecond: Double? { state.withLock { $0.bytesPerSecond } }

    /// Changes the rate limit; nil removes it. Cancels the delay that is left from the old rate, which may
    /// have been much lower.
    public func setRate(_ bytesPerSecond: Double?) {
        state.withLock { state in
            guard state.bytesPerSecond != bytesPerSecond else { return }
            state.bytesPerSecond = bytesPerSecond
            state.bucket.excess = 0
        }
    }

    /// Blocks until `byteCount` bytes may be read or written, or until `isCancelled` returns true.
    public func admit(_ byteCount: Int, unless isCancelled: () -> Bool) {
        while !isCancelled() {
            let now = timeSource.monotonicNanoseconds()
            let left: UInt64 = state.withLock { state in
                guard let rate = state.bytesPerSecond, rate.isFinite else { return 0 }
                state.bucket.drain(until: .nanoseconds(now), bytesPerSecond: rate)
                let nanoseconds = state.bucket.excess / rate * 1e9
                if nanoseconds >= 1 { return UInt64(nanoseconds) }
                state.bucket.excess = min(Double(byteCount), rate * Self.longestDelaySeconds)
                return 0
            }
            if left == 0 { return }
            wait(min(left, Self.longestWait))
        }
    }
}
