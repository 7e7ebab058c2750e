/// The bytes of one segment that were loaded from the disk for readers, and the positions of those readers.
/// Decides what to read ahead of them and what to drop from the page cache behind them. Only loaded bytes are
/// dropped, so a backfill reuses its own memory instead of evicting recent records.
final class Backfill {
    private struct Reader {
        /// What it has read, or waited for, last.
        let range: Range<Int64>
        let expiry: UInt64
    }

    /// Limits of the lists. Forgetting an entry only costs a read from the disk, or leaves pages cached.
    private static let readerLimit = 16
    private static let rangeLimit = 64

    /// Includes loads that are under way.
    private var loaded = RangeSet<Int64>()
    private var readers: [Reader] = []

    func contains(_ position: Int64) -> Bool { loaded.contains(position) }

    func noteLoad(_ range: Range<Int64>, _ access: DiskAccess) {
        // A read-ahead continues a loaded range. Any other load shows where a reader waits.
        if !loaded.contains(range.lowerBound - 1) { noteReader(range, access) }
        if loaded.ranges.count >= Self.rangeLimit { loaded = RangeSet() }
        loaded.insert(contentsOf: range)
    }

    /// Replaces the entry of the reader that continues with `range`.
    private func noteReader(_ range: Range<Int64>, _ access: DiskAccess) {
        readers.removeAll {
            $0.expiry <= access.now || ($0.range.lowerBound...$0.range.upperBound).contains(range.lowerBound)
        }
        if readers.count >= Self.readerLimit { readers.removeFirst() }
        readers.append(Reader(range: range, expiry: access.expiry))
    }

    /// Moves a reader on to `slice`.
    /// - Parameter tail: the position from which nothing may be dropped.
    /// - Returns: the ranges to drop, which no longer count as loaded.
    func advance(to slice: Range<Int64>, tail: Int64, _ access: DiskAccess) -> [Range<Int64>] {
        noteReader(slice, access)
        var passed = loaded.intersection(RangeSet(0..<max(min(slice.lowerBound, tail), 0)))
        for reader in readers {
            let position = reader.range.lowerBound
            passed.remove(
                contentsOf: (position - ReadBudget.keptByteCount)..<(position + ReadBudget.followedByteCount))
        }
        guard passed.ranges.reduce(0, { $0 + $1.count }) >= Int(ReadBudget.keptByteCount) else { return [] }
        loaded.subtract(passed)
        return Array(passed.ranges)
    }

    /// The range to read ahead of `slice`; nil while at least half of the read-ahead is loaded.
    /// - Parameter end: the end of the segment.
    func readAhead(of slice: Range<Int64>, end: Int64) -> Range<Int64>? {
        let byteCount = Int64(
            min(slice.count * ReadBudget.readAheadFactor, ReadBudget.largestReadAheadByteCount))
        let start =
            loaded.ranges.first { $0.contains(slice.upperBound) }?.upperBound ?? slice.upperBound
        guard start < end, start - slice.upperBound <= byteCount / 2 else { return nil }
        return
            start..<min(
                max(slice.upperBound + byteCount, start + Int64(ReadBudget.smallestLoadByteCount)), end)
    }
}
