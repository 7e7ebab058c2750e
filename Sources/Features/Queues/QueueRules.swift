internal import Base

/// The settings of a group that decide when its records are delivered. Times are in milliseconds.
public struct QueueRules: Equatable, Sendable {
    public var lockDuration: Int64 = 30_000
    public var deliveryLimit: Int16 = 5
    /// The maximum number of records that members hold.
    public var lockLimit = 2000
    public var allowsRenewal = true
    public var writesDeadLetters = false
    public var backoff: Int64 = 0
    public var maximumBackoff: Int64 = 900_000

    public init() {}

    /// The pause after a failed attempt. Up to a fifth is added at random, so that records which have failed
    /// together do not all return together.
    func backoff(after deliveryCount: Int16, _ random: inout SeededGenerator) -> Int64 {
        Int64.random(in: backoffs(after: deliveryCount), using: &random)
    }

    /// All pauses that `backoff(after:_:)` can return.
    func backoffs(after deliveryCount: Int16) -> ClosedRange<Int64> {
        let pause = max(
            0, Backoff(first: backoff, longest: maximumBackoff).pause(after: Int(deliveryCount) - 1))
        return pause...pause.addingSaturated(pause / 5)
    }

    /// After so many failed deliveries, records come in portions.
    var suspectDeliveryCount: Int16 { max(2, (deliveryLimit + 1) / 2) }

    /// How many of the records that have failed together share their next delivery.
    /// As in Kafka, ever smaller portions keep a record that crashes its consumer from taking others with it.
    func portion(of recordCount: Int, deliveryCount: Int16) -> Int {
        if deliveryCount >= deliveryLimit - 1 { return 1 }
        return max(1, recordCount >> Int(deliveryCount - suspectDeliveryCount + 1))
    }
}

/// The current time in milliseconds. Locks and back-offs use the monotonic clock. The wall clock is for
/// times of delivery, and for the stored ends of back-offs.
public struct QueueMoment: Sendable {
    public var monotonic: Int64
    public var wallClock: Int64

    public init(monotonic: Int64, wallClock: Int64) {
        self.monotonic = monotonic
        self.wallClock = wallClock
    }
}
