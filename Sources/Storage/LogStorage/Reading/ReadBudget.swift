internal import Base
internal import Synchronization

/// The share of a log directory's disk, page cache and lanes that reads of uncached records may use, with all
/// constants of such reads. Reads are limited only while the directory takes appends. Thread-safe.
public final class ReadBudget: Sendable {
    // MARK: The disk

    /// The bytes of one read beside appends: a synced write waits behind no more than these. For larger
    /// reads `File.loadIntoCache` does not suppress the kernel's read-ahead.
    static let sharedPieceByteCount: Int64 = 256 << 10
    /// The bytes of one read of an idle directory.
    static let idlePieceByteCount: Int64 = 4 << 20
    /// Beside appends, each read is followed by a pause of this multiple of its duration.
    static let pauseFactor: UInt64 = 1
    /// The longest pause, so that one stalled read does not stop a backfill for even longer.
    static let longestPauseNanoseconds: UInt64 = 50_000_000
    /// How long after an append the limits apply.
    static let sharedNanoseconds: UInt64 = 50_000_000

    // MARK: Lanes

    /// The backfilled bytes that one lane puts into a response beside appends, which bounds the time that
    /// sending takes in one turn.
    static let sharedResponseByteCount = 1 << 20
    /// The most bytes of a backfilled slice, so that the reader does not wait for a long load.
    static let largestSliceByteCount = 4 << 20
    /// The most bytes that one lane has loaded for one fetch at a time.
    public static let fetchLoadByteCount = 8 << 20
    /// The least that is loaded for a scan of batch headers, and that any load counts for.
    public static let smallestLoadByteCount = 128 << 10

    // MARK: The page cache

    /// How long bytes that were written or seen in the page cache are assumed to stay there. The kernel
    /// evicts the pages that were unused for longest, so it would have to replace the whole cache this fast.
    public static let trustNanoseconds: UInt64 = 4_000_000_000
    /// The end of a segment to which that assumption applies, and which a backfill never drops.
    static let tailByteCount: Int64 = 4 << 20
    /// A backfill is read ahead by this multiple of its last slice, up to `largestReadAheadByteCount`.
    static let readAheadFactor = 4
    static let largestReadAheadByteCount = 8 << 20
    /// The bytes that stay cached behind a backfill, and the least that is dropped at once.
    static let keptByteCount: Int64 = 2 << 20
    /// The bytes that stay cached in front of another reader of the same segment.
    static let followedByteCount: Int64 = 256 << 20

    private let hasAppends = Atomic(false)
    /// Until when the limits apply, in monotonic nanoseconds.
    private let sharedUntil = Atomic<UInt64>(0)

    /// Called for each append. Stores only if a reader has cleared the flag, so lanes share the cache line.
    @inline(__always)
    func noteAppend() {
        if !hasAppends.load(ordering: .relaxed) { hasAppends.store(true, ordering: .relaxed) }
    }

    /// The pause that follows a read beside appends, which began at the monotonic time `start`.
    static func pause(after start: UInt64, _ timeSource: any TimeSource) -> UInt64 {
        min((timeSource.monotonicNanoseconds() &- start) &* pauseFactor, longestPauseNanoseconds)
    }

    /// Whether the directory has taken appends lately.
    func isShared(now: UInt64) -> Bool {
        if hasAppends.exchange(false, ordering: .relaxed) {
            sharedUntil.store(now &+ Self.sharedNanoseconds, ordering: .relaxed)
        }
        return now < sharedUntil.load(ordering: .relaxed)
    }

    /// The backfilled bytes that one lane may put into a response now.
    public func responseByteCount(now: UInt64) -> Int {
        isShared(now: now) ? Self.sharedResponseByteCount : .max
    }
}
