import Base
import SystemIO

/// The turns of a loop that waits for real threads or processes. They are limited by real time, because a
/// slow disk or a busy machine delays the outcome without slowing the attempts down.
public struct Attempts: Sequence, IteratorProtocol {
    private let deadline = SystemClock().monotonicNanoseconds() + .nanoseconds(seconds: 120)

    public init() {}

    public mutating func next() -> Void? { SystemClock().monotonicNanoseconds() < deadline ? () : nil }
}
