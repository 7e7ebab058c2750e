/// What a walk over the records of a batch found.
public struct RecordsSummary: Hashable, Sendable {
    /// The smallest record timestamp that is 0 or more; `none` if there is none. With LogAppendTime the
    /// append time.
    public var minTimestamp: Timestamp
    /// The largest record timestamp; `none` in a batch without records. With LogAppendTime the append time.
    public var maxTimestamp: Timestamp
    /// The offset of the first record that has the largest timestamp.
    public var offsetOfMaxTimestamp: Offset
    /// Bytes that the records take, decompressed.
    public var byteCount: Int
}

extension RecordBatch {
    /// The most that the records of a producer's batch may take when decompressed. It keeps a batch of a few
    /// KiB from filling the memory of the consumers, most of which decompress a batch as a whole.
    public static let maximumRecordsByteCount = 256 << 20

    /// Calls `visit` with the offset, the timestamp and the presence of the key of each record, until it
    /// returns false. Compressed records are read as a stream with a small buffer.
    ///
    /// - Parameter maximumByteCount: the bound on the decompressed size.
    public static func scanRecords(
        _ batch: RawSpan, header: RecordBatchHeader, decompressor: Decompressor,
        maximumByteCount: Int = Decompressor.defaultMaximumByteCount,
        _ visit: (Offset, Timestamp, _ hasKey: Bool) -> Bool
    ) throws(RecordBatchError) {
        defer { decompressor.releaseLargeMemory() }
        var cursor = try RecordCursor(
            batch, header: header, decompressor: decompressor, firstByteCount: 1,
            totalByteCount: maximumByteCount)
        while let fields = try cursor.nextFields(needsContents: false) {
            let offset = Offset(header.baseOffset.rawValue &+ Int64(fields.offsetDelta))
            if !visit(offset, cursor.timestamp(fields), fields.keyByteCount >= 0) { return }
        }
    }

    /// Reads every record of a batch and checks that there are as many as the header says and that nothing
    /// follows them, all lengths, and the offsets. To be called after `validate`. Compressed records are
    /// read as a stream with a small buffer. Allocates only what `decompressor` has not grown to before.
    ///
    /// - Parameters:
    ///   - batch: one whole batch.
    ///   - header: parsed from `batch`.
    ///   - decompressor: decompresses where needed, and bounds the decompressed size.
    ///   - maximumByteCount: a further bound on the decompressed size.
    ///   - requireKeys: whether a record without a key is an error, as in compacted topics.
    ///   - requireConsecutiveOffsets: whether the offset deltas must be 0, 1, 2, ... as in batches from
    ///     producers. If not, they must grow and not pass `lastOffsetDelta`, as in batches that compaction
    ///     left holes in.
    @discardableResult
    public static func validateRecords(
        _ batch: RawSpan, header: RecordBatchHeader, decompressor: Decompressor, maximumByteCount: Int = .max,
        requireKeys: Bool = false,
        requireConsecutiveOffsets: Bool = true
    ) throws(RecordBatchError) -> RecordsSummary {
        defer { if header.attributes.codec != CompressionCodec.none { decompressor.releaseLargeMemory() } }
        var cursor = try RecordCursor(
            batch, header: header, decompressor: decompressor, firstByteCount: 1,
            totalByteCount: min(maximumByteCount, decompressor.maximumByteCount))
        var tally = RecordsTally(
            header, requireKeys: requireKeys, requireConsecutiveOffsets: requireConsecutiveOffsets)
        while true {
            cursor.pass(into: &tally)
            // The end of the batch, a record that goes beyond the window, or a faulty one.
            guard let fields = try cursor.nextFields(needsContents: false) else { break }
            if let defect = tally.add(fields) { throw .malformedRecord(index: tally.count, reason: defect) }
        }
        return tally.summary(of: header, byteCount: cursor.byteCount)
    }
}
