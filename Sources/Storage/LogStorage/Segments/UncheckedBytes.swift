/// The bytes of a segment that must be verified before a read returns them.
struct UncheckedBytes {
    /// Each reader that begins inside the segment leaves one checked range. Forgetting a range only costs
    /// another check.
    private static let rangeLimit = 16

    /// Contains all unchecked bytes. Readers at the end of a log look no further.
    private(set) var bounds: Range<Int64>
    /// The parts of `bounds` that were verified.
    private var checked = RangeSet<Int64>()

    init(_ bounds: Range<Int64> = 0..<0) { self.bounds = bounds }

    var isEmpty: Bool { bounds.isEmpty }

    @inline(__always)
    func overlaps(_ range: Range<Int64>) -> Bool { bounds.overlaps(range) && first(in: range) != nil }

    /// The position of the first unchecked byte in `range`.
    func first(in range: Range<Int64>) -> Int64? {
        let range = range.clamped(to: bounds)
        let first = checked.ranges.first { $0.contains(range.lowerBound) }?.upperBound ?? range.lowerBound
        return first < range.upperBound ? first : nil
    }

    /// Adds the bytes from `position` to `end`, the end of the segment.
    mutating func insert(from position: Int64, to end: Int64) {
        bounds = min(isEmpty ? position : min(position, bounds.lowerBound), end)..<end
        checked.remove(contentsOf: min(position, end)..<Int64.max)
    }

    /// Takes out bytes that were verified.
    mutating func remove(_ range: Range<Int64>) {
        guard bounds.overlaps(range) else { return }
        checked.insert(contentsOf: range.clamped(to: bounds))
        let lowest = checked.ranges[0]
        if lowest.lowerBound == bounds.lowerBound {
            bounds = lowest.upperBound..<bounds.upperBound
            checked.remove(contentsOf: lowest)
        } else if checked.ranges.count > Self.rangeLimit {
            checked.remove(contentsOf: lowest)
        }
    }

    /// The segment was cut at `position`.
    mutating func truncate(to position: Int64) {
        bounds = bounds.clamped(to: 0..<position)
        checked.remove(contentsOf: position..<Int64.max)
    }
}
