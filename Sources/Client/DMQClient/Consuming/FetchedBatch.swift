internal import KafkaProtocol
public import RecordFormat
public import SystemIO

/// A record batch as the broker has stored it.
public struct FetchedBatch: Sendable {
    public let header: RecordBatchHeader
    /// The whole batch, in the memory into which it was received.
    public let bytes: BufferSlice
}

extension FetchedRecords {
    /// The batches with records, as they are stored, after a check of their checksums. Without those that the
    /// isolation level hides. The first one may begin before `position`.
    /// - Throws: `corrupt` with the offset of a damaged batch.
    public func batches() throws(ClientError) -> [FetchedBatch] {
        var filter = AbortedTransactions(skipsAborted ? aborted : [])
        var batches: [FetchedBatch] = []
        var start = bytes.range.lowerBound
        var offset = position
        do throws(RecordBatchError) {
            while bytes.range.upperBound - start >= RecordBatchHeader.byteCount {
                let header = try RecordBatchHeader(
                    parsing: bytes.buffer.bytes(start..<bytes.range.upperBound))
                // The last batch may be incomplete. The next fetch returns it again.
                if header.byteCount > bytes.range.upperBound - start { break }
                offset = header.baseOffset
                let batch = BufferSlice(bytes.buffer, start..<(start + header.byteCount))
                try RecordBatch.validate(batch.bytes, header: header)
                start += header.byteCount
                if filter.hides(header) || header.recordCount == 0 || header.nextOffset <= position {
                    continue
                }
                batches.append(FetchedBatch(header: header, bytes: batch))
            }
        } catch {
            throw .corrupt(partition, offset, error)
        }
        return batches
    }
}
