/// The share of the page cache and of lanes that reads of uncached records may use. `DiskScheduler` shares
/// the disk.
public enum ReadBudget {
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

    /// The backfilled bytes that one lane may put into a response now.
    public static func responseByteCount(in directory: LogDirectory, now: UInt64) -> Int {
        directory.scheduler.isShared(now: now) ? sharedResponseByteCount : .max
    }
}
