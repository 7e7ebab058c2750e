internal import Base

/// Limits the replication of throttled partitions to a rate, on average. Shared by the lanes of a broker.
///
/// Bytes are counted when they have been sent or received, so an answer may exceed the rate. The next one
/// then waits until the excess is paid off. What was not used in the last second may be used in the next one.
public final class ReplicationThrottle: Sendable {
    private struct State {
        /// Bytes per second; nil: without limit.
        var rate: Int64?
        var bucket = LeakyBucket(creditSeconds: 1)

        mutating func advance(to now: Duration) {
            bucket.drain(until: now, bytesPerSecond: Double(rate ?? 0))
        }
    }

    private let state = Locked(State())

    /// The pause is looked at again after this time, as the rate may have changed.
    static let longestPause: Duration = .seconds(1)
    /// Shorter pauses would only make more and smaller requests.
    static let shortestPause: Duration = .milliseconds(20)

    public init() {}

    /// Bytes per second; nil: without limit.
    public var rate: Int64? { state.withLock(\.rate) }

    /// - Parameter rate: bytes per second; `Int64.max`: without limit.
    public func setRate(_ rate: Int64) {
        state.withLock {
            let new = rate == .max ? nil : rate
            if new == $0.rate { return }
            $0.rate = new
            $0.bucket.excess = 0
        }
    }

    /// Changes a rate that is steered all the time. Unlike `setRate`, it does not forgive the excess.
    /// - Parameter rate: bytes per second; nil: without limit.
    public func steer(to rate: Int64?, now: Duration) {
        state.withLock {
            $0.advance(to: now)
            $0.rate = rate.map { max($0, 1) }
            if rate == nil { $0.bucket.excess = 0 }
        }
    }

    /// Counts bytes of throttled partitions.
    public func record(_ byteCount: Int, now: Duration) {
        if byteCount == 0 { return }
        state.withLock {
            guard $0.rate != nil else { return }
            $0.advance(to: now)
            $0.bucket.excess += Double(byteCount)
        }
    }

    /// How long throttled partitions have to wait; nil: they may go on.
    public func pause(now: Duration) -> Duration? {
        state.withLock {
            guard let rate = $0.rate else { return nil }
            $0.advance(to: now)
            if $0.bucket.excess < 1 { return nil }
            let seconds = $0.bucket.excess / Double(rate)
            if seconds >= 1 { return Self.longestPause }
            return max(.seconds(seconds), Self.shortestPause)
        }
    }
}

/// The throttles of a broker.
public struct ReplicationThrottles: Sendable {
    /// `leader.replication.throttled.rate`
    public let leader = ReplicationThrottle()
    /// `follower.replication.throttled.rate`
    public let follower = ReplicationThrottle()
    /// For the copies that the balancer has this broker fetch.
    public let copies = ReplicationThrottle()

    public init() {}
}
