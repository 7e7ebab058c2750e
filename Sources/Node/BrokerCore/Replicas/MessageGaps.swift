internal import Synchronization

/// Tells a lone message for a shared connection from one of many. Any lane may use it.
///
/// A lone message is sent at once, in a visit to the connection's lane, because waking that lane would delay
/// its acknowledgement. The others wake the lane, so that they collect there and leave in one packet.
final class MessageGaps: Sendable {
    private let lastTime = Atomic<UInt64>(0)

    /// Less than a sync takes, so each request of a producer that waits for its responses is alone.
    private static let loneNanoseconds: UInt64 = 250_000

    /// Notes a message at the monotonic time `now`.
    /// - Returns: whether the previous one was a while ago.
    func noteIsAlone(now: UInt64) -> Bool {
        now > lastTime.exchange(now, ordering: .relaxed) + Self.loneNanoseconds
    }
}
