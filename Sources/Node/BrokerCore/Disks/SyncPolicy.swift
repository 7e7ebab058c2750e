/// Decides when a lane begins the syncs that its appends need. Times are nanoseconds of the lane's clock.
///
/// | appends that wait for a sync | the syncs begin |
/// | --- | --- |
/// | all are of bulk producers, which keep sending | `dmq.sync.delay.ms` after the previous ones |
/// | all are of bulk producers, which have paused | 0.5 ms after the last append |
/// | any others | at the end of the turn |
///
/// Without the delay a lane would spend more CPU time on the syncs of a bulk producer than on its requests.
/// docs/decisions/0025-syncs-wait-for-bulk-producers.md has the figures. Paced syncs wait for
/// `LogLane.nextTick` instead.
struct SyncPolicy {
    /// A longer pause suggests that a bulk producer is waiting after all, as in `flush`.
    private static let bulkPause: UInt64 = 500_000

    private let bulkInterval: UInt64
    private var lastBulkAppend: UInt64 = 0
    private var lastSync: UInt64 = 0

    init(delayMilliseconds: Int) { bulkInterval = .nanoseconds(milliseconds: delayMilliseconds) }

    mutating func noteBulkAppend(at now: UInt64) { lastBulkAppend = now }

    mutating func noteSync(at now: UInt64) { lastSync = now }

    /// Until when the syncs wait; nil if they begin now.
    /// - Parameter areAllBulk: whether all appends that wait are of bulk producers.
    func delay(areAllBulk: @autoclosure () -> Bool, now: UInt64) -> UInt64? {
        let end = min(lastSync + bulkInterval, lastBulkAppend + Self.bulkPause)
        return now < end && areAllBulk() ? end : nil
    }
}

extension SyncPolicy {
    /// Recognizes a bulk producer on one connection: it sends large requests, and need not wait for a sync.
    struct Producer {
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
}
