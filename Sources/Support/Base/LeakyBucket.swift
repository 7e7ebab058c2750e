/// Counts the bytes that have passed a throttle beyond its rate.
public struct LeakyBucket: Sendable {
    /// The bytes beyond the rate; below zero, the bytes that may still pass at once.
    public var excess = 0.0
    private var time = Duration.zero
    private let creditSeconds: Double

    /// - Parameter creditSeconds: how much unused time may be saved for later.
    public init(creditSeconds: Double) { self.creditSeconds = creditSeconds }

    /// Subtracts the bytes that the rate has allowed since the last call. An earlier time is ignored, because
    /// threads read the clock before they take a throttle's lock.
    public mutating func drain(until now: Duration, bytesPerSecond rate: Double) {
        guard now > time else { return }
        excess = max(excess - rate * ((now - time) / .seconds(1)), -rate * creditSeconds)
        time = now
    }
}
