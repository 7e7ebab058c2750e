/// How long the syncs of a lane may wait for a stream: large produce requests from producers that do not wait
/// for acknowledgements. Times are nanoseconds of the lane's clock.
///
/// Without the delay a lane syncs a stream without a break, a few batches at a time, and spends more CPU time
/// on the syncs than on the requests. docs/decisions/0025-syncs-wait-for-streams.md has the figures.
struct StreamDelay {
    /// Smaller requests come from producers that prefer low latency to large batches.
    static let requestByteCount = 8 << 10
    /// A longer pause ends a stream: its producer may be waiting after all, as in `flush`.
    private static let pause: UInt64 = 500_000

    /// The time from one sync of a stream to the next.
    private let interval: UInt64
    private var lastAppend: UInt64 = 0
    private var lastSync: UInt64 = 0

    init(milliseconds: Int) { interval = .nanoseconds(milliseconds: milliseconds) }

    mutating func noteAppend(at now: UInt64) { lastAppend = now }

    mutating func noteSync(at now: UInt64) { lastSync = now }

    /// When the appends of the stream are synced, unless another one comes before.
    var deadline: UInt64 { min(lastSync + interval, lastAppend + Self.pause) }
}
