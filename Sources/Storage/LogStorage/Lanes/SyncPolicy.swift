internal import Base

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
/// the tick of their disk instead.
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
