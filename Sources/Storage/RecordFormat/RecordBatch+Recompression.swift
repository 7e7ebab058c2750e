/// The result of compressing the records of a batch in another way.
public enum Recompression: Sendable {
    case batch([UInt8])
    /// The work was stopped when the batch had this many bytes.
    case tooLarge(byteCount: Int)
    /// The codec is not available, or has failed.
    case failed
}

extension RecordBatch {
    /// How many decompressed bytes go to the encoder at once.
    private static let pieceByteCount = 1 << 20

    /// The batch with its records compressed in another way, and everything else as it was but length and
    /// CRC. The records pass from one codec to the other in pieces.
    ///
    /// - Parameters:
    ///   - batch: checked, and as long as its header says.
    ///   - summary: the result of `validateRecords`.
    ///   - level: one of `codec.levels`; nil for Kafka's default.
    ///   - maximumByteCount: the bound on the new batch.
    /// - Throws: when the records cannot be decompressed.
    public static func recompressed(
        _ batch: RawSpan, header: RecordBatchHeader, summary: RecordsSummary, codec: CompressionCodec,
        level: Int?, maximumByteCount: Int, decompressor: Decompressor, compressor: Compressor
    ) throws(RecordBatchError) -> Recompression {
        guard let present = header.attributes.codec else {
            throw .unknownCodec(header.attributes.codecNumber)
        }
        var newHeader = header
        newHeader.attributes = header.attributes.with(codec: codec)
        var writer = ByteWriter(
            capacity: min(RecordBatchHeader.byteCount + summary.byteCount, pieceByteCount))
        newHeader.write(to: &writer)

        /// Returns nil if the work can go on.
        func add(_ plain: RawSpan, isFirst: Bool, isLast: Bool) -> Recompression? {
            let piece = StreamPiece(isFirst: isFirst, isLast: isLast, totalByteCount: summary.byteCount)
            do { try compressor.compress(plain, piece, codec: codec, level: level, into: &writer) } catch {
                return .failed
            }
            let fits = writer.byteCount <= min(maximumByteCount, Int(Int32.max))
            return fits ? nil : .tooLarge(byteCount: writer.byteCount)
        }

        let records = batch.extracting(RecordBatchHeader.byteCount..<header.byteCount)
        if present == .none {
            if let end = add(records, isFirst: true, isLast: true) { return end }
        } else {
            defer { decompressor.releaseLargeMemory() }
            let stream = try decompressor.open(records, codec: present, totalByteCount: summary.byteCount)
            while !stream.hasEnded {
                stream.discard(stream.byteCount)
                try stream.fill(to: pieceByteCount)
                let isFirst = stream.discardedByteCount == 0
                if let end = add(stream.bytes, isFirst: isFirst, isLast: stream.hasEnded) { return end }
            }
        }
        let length = Int32(writer.byteCount - RecordBatchHeader.lengthPrefixByteCount)
        writer.overwrite(length, at: RecordBatchHeader.Field.batchLength)
        writer.overwrite(checksum(of: writer.bytes.span.bytes), at: RecordBatchHeader.Field.crc)
        return .batch(writer.bytes)
    }
}
