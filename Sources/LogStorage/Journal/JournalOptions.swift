/// The sizes and thresholds of a lane's journals. They are no settings: only tests change them, to reach with
/// little data what a broker reaches under load. docs/decisions/0036-a-journal-for-small-appends.md has the
/// measurements.
public struct JournalOptions: Sendable {
    /// A journal is created when this many small syncs have run beside others. A lane whose syncs never
    /// overlap gains nothing from it. With 0, the first small sync creates it.
    public var demandCount = 16
    /// A log that has more than this to sync at once syncs its segment: writing the bytes twice would cost
    /// more than the sync.
    public var bulkByteCount = 32 << 10
    /// The most that waits for one write of the journal. Further appends sync their segments.
    public var frameByteCount = 4 << 20
    /// The file grows in such steps. It has to hold what arrives during one slow write.
    public var growthByteCount = 4 << 20
    /// The file's largest size. A larger one needs fewer checkpoints, and takes longer to replay.
    public var maximumByteCount = 128 << 20
    /// A segment is synced in the background when the journal has this much of it. One sync of much more
    /// would occupy the disk and delay the journal's writes.
    public var writeBackByteCount = 1 << 20

    public init() {}

    /// The options for each of `laneCount` lanes. Together their journals take at most 1 GiB of a log
    /// directory, unless that leaves a lane less than 16 MiB.
    public init(laneCount: Int) {
        maximumByteCount = min(maximumByteCount, max((1 << 30) / laneCount, 16 << 20))
    }
}
