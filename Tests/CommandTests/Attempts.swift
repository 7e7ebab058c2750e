import Base
import SystemIO

/// The turns of a loop that waits for other processes. They are limited by time, because a slow disk delays
/// the outcome without slowing the attempts down.
struct Attempts: Sequence, IteratorProtocol {
    private let deadline = SystemClock().monotonicNanoseconds() + .nanoseconds(seconds: 120)

    mutating func next() -> Void? { SystemClock().monotonicNanoseconds() < deadline ? () : nil }
}
