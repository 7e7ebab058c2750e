/// Recognizes a bulk producer on one connection: it sends large requests, and need not wait for a sync.
struct BulkProducer {
    /// Smaller requests come from producers that prefer low latency to large batches.
    static let bulkByteCount = 8 << 10
    /// The most requests that an idempotent producer has in flight.
    private static let smallCount = 5

    /// Stands in for `max.in.flight.requests.per.connection`, which the protocol does not tell.
    private var peakCount = 0

    /// Notes a request of at least `bulkByteCount` bytes with `acks=all`.
    /// - Parameter count: the requests in flight, with this one.
    /// - Returns: whether the producer can go on sending while a sync is under way.
    mutating func hasRoom(inFlight count: Int) -> Bool {
        peakCount = max(peakCount, count)
        return count > Self.smallCount && 4 * count <= 3 * peakCount
    }
}
