internal import RecordFormat

/// Checks that the offsets of a segment's batches ascend without overlap.
///
/// A batch's checksum does not cover its base offset, so only its neighbours reveal damage. A base offset
/// that is too low overlaps the previous batch. A base offset that is too high looks like a compaction gap,
/// until the batch overlaps the next batch or the end of the segment.
struct OffsetOrder {
    /// The position of a batch whose offsets are out of order, and a description of the conflict.
    struct Fault {
        let position: Int64
        let reason: String

        func error(path: String) -> LogError { .corrupt(path: path, position: position, reason: reason) }
    }

    /// The smallest base offset that may come next.
    private(set) var expectedOffset: Offset
    /// The segment's end offset; nil if unknown.
    private let endOffset: Offset?
    /// Set if the previous batch came after an offset gap, so that its base offset may be damaged. Holds that
    /// batch's position, and the end offset that it would have without the gap.
    private var unconfirmed: (position: Int64, earliestEnd: Offset)?

    /// Whether batches may follow `endOffset`, which is then only known to be the end of a batch.
    var isOpenEnded = false

    init(from offset: Offset, to endOffset: Offset?) {
        expectedOffset = offset
        self.endOffset = endOffset
    }

    /// Whether the last checked batch came after an offset gap. Its base offset may then be damaged, and only
    /// checking the next batch can show that.
    var needsNextBatch: Bool { unconfirmed != nil }

    /// Checks the next batch of the segment.
    /// - Returns: a fault in this batch or in the previous one; nil if the offsets are in order.
    mutating func checkBatch(_ header: RecordBatchHeader, at position: Int64) -> Fault? {
        if let fault = overlap(header, at: position) { return fault }
        guard header.nextOffset > header.baseOffset else {
            return Fault(
                position: position,
                reason: "offset \(header.baseOffset), last offset delta \(header.lastOffsetDelta)")
        }
        let gap = header.baseOffset - expectedOffset
        if gap > 0, let endOffset, header.nextOffset > endOffset, !isOpenEnded || expectedOffset < endOffset {
            return Fault(
                position: position,
                reason: "offset \(header.lastOffset) in a segment that ends before \(endOffset)")
        }
        unconfirmed = gap > 0 ? (position, header.nextOffset - gap) : nil
        expectedOffset = header.nextOffset
        return nil
    }

    /// Returns a fault if this batch overlaps the previous one, naming the batch that is more likely damaged.
    func overlap(_ header: RecordBatchHeader, at position: Int64) -> Fault? {
        guard header.baseOffset < expectedOffset else { return nil }
        if let unconfirmed, header.baseOffset >= unconfirmed.earliestEnd {
            return Fault(
                position: unconfirmed.position,
                reason: "offset \(expectedOffset - 1) before offset \(header.baseOffset)")
        }
        return Fault(
            position: position,
            reason: "offset \(header.baseOffset) where \(expectedOffset) or later is expected")
    }
}
