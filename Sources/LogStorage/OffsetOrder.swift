internal import RecordFormat

/// Checks that the batches of a segment follow each other.
///
/// The checksum of a batch does not cover its base offset, so only its neighbours show that it is damaged.
/// One that is too low overlaps the batch before. One that is too high looks like a gap that compaction has
/// left, until the next batch or the end of the segment overlaps it.
struct OffsetOrder {
    /// A batch that cannot be where it is.
    struct Fault {
        let position: Int64
        let reason: String

        func error(path: String) -> LogError { .corrupt(path: path, position: position, reason: reason) }
    }

    /// The smallest base offset that may come next.
    private(set) var expectedOffset: Offset
    /// Where the segment ends; nil if that is not known.
    private let endOffset: Offset?
    /// The last batch, if there is a gap before it, and where it would end without the gap.
    private var unconfirmed: (position: Int64, earliestEnd: Offset)?

    init(from offset: Offset, to endOffset: Offset?) {
        expectedOffset = offset
        self.endOffset = endOffset
    }

    /// Whether the next batch may show that the last one is damaged.
    var needsNextBatch: Bool { unconfirmed != nil }

    /// - Returns: what is wrong with this batch, or with the one before it.
    mutating func take(_ header: RecordBatchHeader, at position: Int64) -> Fault? {
        if let fault = overlap(header, at: position) { return fault }
        guard header.nextOffset > header.baseOffset else {
            return Fault(
                position: position,
                reason: "offset \(header.baseOffset), last offset delta \(header.lastOffsetDelta)")
        }
        let gap = header.baseOffset - expectedOffset
        if gap > 0, let endOffset, header.nextOffset > endOffset {
            return Fault(
                position: position,
                reason: "offset \(header.lastOffset) in a segment that ends before \(endOffset)")
        }
        unconfirmed = gap > 0 ? (position, header.nextOffset - gap) : nil
        expectedOffset = header.nextOffset
        return nil
    }

    /// What is wrong if this batch overlaps the last one.
    func overlap(_ header: RecordBatchHeader, at position: Int64) -> Fault? {
        guard header.baseOffset < expectedOffset else { return nil }
        if let unconfirmed, header.baseOffset >= unconfirmed.earliestEnd {
            return Fault(
                position: unconfirmed.position,
                reason: "offset \(expectedOffset - 1) before offset \(header.baseOffset)")
        }
        return Fault(
            position: position, reason: "offset \(header.baseOffset) where \(expectedOffset) or later is due")
    }
}
