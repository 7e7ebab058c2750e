internal import RecordFormat
internal import SystemIO

/// What a segment has from the first invalid batch above the recovery point on.
///
/// An interrupted write leaves whole sectors unwritten, or the file too short. An invalid batch without such
/// a trace was complete once and is damaged, so it and the later ones may have been acknowledged.
struct CutTail {
    private(set) var isDamaged = false
    private(set) var isUnreadable = false
    private(set) var hasLaterBatches = false
    /// Where the bytes end that are worth keeping. A batch that the file ends within is not among them.
    private(set) var end: Int64

    private static let sectorByteCount: Int64 = 512
    private static let baseOffsetByteCount: Int64 = 8

    /// - Parameter start: the position of the invalid batch, and the offset that it should have.
    init(of file: any File, segment baseOffset: Offset, from start: OffsetPosition) throws(IOError) {
        end = start.position
        let (written, byteCount) = (WrittenBytes(file), try file.byteCount())
        guard try written.hasData(from: start.position) else { return }
        let reader = PacedReader(file)
        var survey = try SegmentSurvey(salvaging: reader, of: baseOffset, from: start.position)
        let header = try survey.header(at: start.position)
        var nextBatch: Int64?
        while let (found, position) = try survey.next() {
            // The value of a record may be a batch too, but hardly one with a later offset.
            if position > start.position, found.baseOffset > start.offset {
                nextBatch = nextBatch ?? position
            }
            end = position + Int64(found.byteCount)
        }
        let claimedEnd = start.position + Int64(header?.byteCount ?? RecordBatchHeader.byteCount)
        let batch = start.position..<min(nextBatch ?? claimedEnd, claimedEnd)
        // A base offset begins with zeros, so a correct one says nothing about its sector.
        let known = start.position + (header?.baseOffset == start.offset ? Self.baseOffsetByteCount : 0)
        (isUnreadable, hasLaterBatches) = (reader.failure != nil, nextBatch != nil)
        let isTorn = try batch.upperBound > byteCount ? true : Self.isTorn(batch, known, written)
        isDamaged = isUnreadable || !isTorn
        // Zeros in a damaged batch may be its own.
        if header != nil, claimedEnd <= byteCount { end = max(end, claimedEnd) }
        if isDamaged { end = try written.hasData(from: end) ? byteCount : end }
    }

    private static func isTorn(_ batch: Range<Int64>, _ knownEnd: Int64, _ written: WrittenBytes)
        throws(IOError) -> Bool
    {
        // A failed write may end within a sector. One zero proves nothing, because most batches end with it.
        if try !written.hasData(from: max(batch.upperBound - 2, 0)) { return true }
        var start = batch.lowerBound
        while start < batch.upperBound {
            let end = min(start - start % sectorByteCount + sectorByteCount, batch.upperBound)
            if end > knownEnd, try written.isBlank(start..<end) { return true }
            start = end
        }
        return false
    }
}
