internal import RecordFormat
internal import SystemIO

// Compaction can leave a gap that is wider than the 2^31 offsets of a segment. A copy of such a log cannot
// begin a segment behind the gap, because recovery would take the distance for lost records. It crosses the
// gap with empty batches instead, which compaction leaves behind too.
extension PartitionLog {
    /// Each takes a segment. The checksum does not cover a base offset, so a wider gap counts as damage.
    private static let bridgeLimit: Int64 = 1_024
    private static let segmentSpan = Int64(Int32.max)

    /// Whether a segment that begins at the log end offset can hold this offset.
    func isInReach(_ offset: Offset) -> Bool { offset - logEndOffset <= Self.segmentSpan }

    /// Appends empty batches until a batch is in reach.
    func bridgeGap(before batch: RecordBatchHeader, durably: Bool) throws(LogError) {
        while !isInReach(batch.lastOffset) {
            let offset = min(logEndOffset + Self.segmentSpan, batch.baseOffset - 1)
            let builder = RecordBatchBuilder(
                baseOffset: offset, partitionLeaderEpoch: batch.partitionLeaderEpoch, lastOffset: offset,
                maxTimestamp: batch.maxTimestamp)
            guard (batch.baseOffset - logEndOffset) / Self.segmentSpan <= Self.bridgeLimit,
                let bytes = try? builder.finish(compressor: Compressor())
            else { throw .unexpectedOffset(found: batch.baseOffset, expected: logEndOffset) }
            _ = try appendAsFollower(BufferSlice(IOBuffer(copying: bytes)), durably: durably)
        }
    }
}
