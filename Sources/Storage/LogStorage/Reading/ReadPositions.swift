internal import RecordFormat

/// A small cache of the offsets and file positions at which recent reads ended. A sequential reader finds the
/// start of its next read here without an index lookup.
struct ReadPositions {
    private var entries: InlineArray<4, Entry> = InlineArray(repeating: Entry())
    private var next = 0

    private struct Entry {
        var segmentBaseOffset = Offset(-1)
        var offset = Offset(-1)
        var position: Int64 = 0
    }

    /// The position of the batch that begins at exactly `offset` in the segment, if a read has just ended
    /// there.
    func position(of offset: Offset, inSegment baseOffset: Offset) -> Int64? {
        for index in entries.indices
        where entries[index].offset == offset && entries[index].segmentBaseOffset == baseOffset {
            return entries[index].position
        }
        return nil
    }

    /// Caches that a read from `offset` starts at the file position `position`. Overwrites the entry for the
    /// offset `previous`, where the same reader's last read began, or else the oldest entry.
    mutating func note(
        _ offset: Offset, position: Int64, inSegment baseOffset: Offset, after previous: Offset
    ) {
        var slot = next
        for index in entries.indices
        where entries[index].offset == previous && entries[index].segmentBaseOffset == baseOffset {
            slot = index
        }
        if slot == next { next = (next + 1) % entries.count }
        entries[slot] = Entry(segmentBaseOffset: baseOffset, offset: offset, position: position)
    }

    /// Clears the cache. Needed after truncation and compaction, which change file positions.
    mutating func removeAll() { entries = InlineArray(repeating: Entry()) }
}
