internal import RecordFormat
internal import SystemIO

// Checks of batch offsets before a read. The broker sends batches with sendfile and leaves the checksum to
// the receiver, but the checksum does not cover the base offset. A damaged base offset would look like a gap
// left by compaction: a consumer would skip records, and a follower would copy the damage. So the broker
// checks the headers of batches that come from the disk before it sends them.
extension LogSegment {
    /// Marks all current batches for an offset check on their next read, because they may now come from the
    /// disk instead of the page cache.
    func distrustOffsets() { uncheckedBytes = 0..<byteCount }

    /// Checks that the batch headers are valid and their offsets ascend. The check starts before the batch
    /// that holds `offset` and ends at the file position `limit`.
    ///
    /// - Parameters:
    ///   - limit: a batch boundary.
    ///   - end: the position and offset at which the segment's written batches end.
    /// - Returns: the first fault before `limit`.
    func findFault(
        from offset: Offset, upTo limit: Int64, end: (position: Int64, offset: Offset), buffer: IOBuffer,
        _ access: DiskAccess
    ) throws(LogError) -> OffsetOrder.Fault? {
        let start = try offsetIndex(near: offset, access).floor(offset: offset - 1)?.position ?? 0
        let limit = min(limit, uncheckedBytes.upperBound)
        var scanner = try scanner(from: start, to: end.position, buffer: buffer, access)
        var order = OffsetOrder(from: baseOffset, to: end.offset)
        while scanner.position < limit || (scanner.position == limit && order.needsNextBatch) {
            let position = scanner.position
            let fault: OffsetOrder.Fault?
            do {
                guard let header = try scanner.next() else { break }
                fault = order.checkBatch(header, at: position)
            } catch {
                guard case .corrupt(_, _, let reason) = error else { throw error }
                fault = OffsetOrder.Fault(position: position, reason: reason)
            }
            if let fault { return fault.position < limit ? fault : nil }
        }
        if start <= uncheckedBytes.lowerBound, limit > uncheckedBytes.lowerBound {
            uncheckedBytes = limit..<uncheckedBytes.upperBound
        }
        return nil
    }
}
