internal import Base
internal import RecordFormat
internal import SystemIO

/// The segments of a log in the order of their base offsets; never empty once the log is open. The last is
/// the active one.
struct SegmentList {
    private(set) var all: [LogSegment] = [] { didSet { last = all.last } }
    /// Stored so that an append need not load the list.
    private var last: LogSegment?
    /// Where recent reads ended, so that sequential reads need no index lookup.
    var readPositions = ReadPositions()

    var count: Int { all.count }
    var first: LogSegment? { all.first }

    var active: LogSegment {
        guard let last else { invariantFailed("a log without a segment") }
        return last
    }

    /// The index of the last segment whose base offset is at most `offset`; nil if `offset` is below the
    /// first segment.
    func floorIndex(_ offset: Offset) -> Int? {
        var low = 0
        var high = all.count
        while low < high {
            let middle = (low + high) / 2
            if all[middle].baseOffset <= offset { low = middle + 1 } else { high = middle }
        }
        return low == 0 ? nil : low - 1
    }

    subscript(index: Int) -> LogSegment { all[index] }

    mutating func append(_ segment: LogSegment) {
        invariant(
            all.last.map { $0.baseOffset < segment.baseOffset } ?? true,
            "segment \(segment.baseOffset) behind \(all.last.map { "\($0.baseOffset)" } ?? "none")")
        all.append(segment)
    }

    /// Removes and returns the first `count` segments.
    mutating func removeFirst(_ count: Int) -> [LogSegment] {
        invariant(count < all.count, "the active segment is deleted")
        defer { all.removeFirst(count) }
        return Array(all.prefix(count))
    }

    /// Removes and returns the segments from `index` on.
    mutating func removeFrom(_ index: Int) -> [LogSegment] {
        invariant(index > 0, "a truncation leaves no segment")
        defer { all.removeSubrange(index...) }
        return Array(all[index...])
    }

    /// Puts `replacement` in the place of the segments in `range`.
    mutating func replace(_ range: Range<Int>, with replacement: LogSegment) -> [LogSegment] {
        invariant(
            range.count == all.count || replacement.baseOffset == all[range.lowerBound].baseOffset,
            "segment \(replacement.baseOffset) replaces \(all[range.lowerBound].baseOffset)")
        let replaced = Array(all[range])
        all.replaceSubrange(range, with: [replacement])
        return replaced
    }

    /// Puts back the first segments, whose deletion has failed.
    mutating func prepend(_ segments: some Collection<LogSegment>) { all.insert(contentsOf: segments, at: 0) }

    /// The same segments for the thread that owns `place`.
    func copy(in place: LogPlace) -> SegmentList {
        var copy = SegmentList()
        copy.all = all.map { $0.copy(in: place) }
        return copy
    }

    /// Bytes of valid batches in all segments.
    var byteCount: Int64 { all.reduce(0) { $0 + $1.byteCount } }

    /// Loads the largest timestamps that are unknown; see `PartitionLog.requireTimestamps`.
    func requireTimestamps(_ access: DiskAccess) throws(LogError) {
        let unknown = all.filter {
            $0.isSealed && $0.byteCount > 0 && $0.knownLargestTimestamp == nil && $0.files.indexes == nil
        }
        let closed = unknown.filter { !$0.cache.trusts(.files, access) }
        guard closed.isEmpty else {
            throw .notInMemory(DiskRead(closed.flatMap(\.stepsToOpen), for: .files, of: closed))
        }
        for segment in unknown {
            do throws(LogError) {
                try segment.beginRead(access)
                // The timestamp stays known, so these indexes need not displace those that are in use.
                if try segment.largestTimestamp() != nil, segment.files.openedFile == nil {
                    segment.files.release()
                }
            } catch {
                switch error {
                case .notInMemory, .tooManyOpenFiles: throw error
                default: continue
                }
            }
        }
    }
}
