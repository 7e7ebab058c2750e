/// Estimates whether a producer can send more requests before it needs an acknowledgement. The protocol does
/// not tell its limit (`max.in.flight.requests.per.connection`), so the most that it had in flight stands in.
struct ProducerWindow {
    /// The limit of idempotent producers.
    private static let smallCount = 5

    private var peakCount = 0

    /// Notes a request.
    /// - Parameter count: the requests in flight, with this one.
    /// - Returns: whether the producer has enough room to go on sending while a sync is under way.
    mutating func hasRoom(inFlight count: Int) -> Bool {
        peakCount = max(peakCount, count)
        return count > Self.smallCount && 4 * count <= 3 * peakCount
    }
}
