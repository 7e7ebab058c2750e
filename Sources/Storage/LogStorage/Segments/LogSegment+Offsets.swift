internal import RecordFormat
internal import SystemIO

// The check of batches before a read. Few clients verify checksums, and no checksum covers the base offset or
// the leader epoch. So the broker verifies all batches that may come from the disk before it sends them.
// Batches that it has just written leave by sendfile without being read.
extension LogSegment {
    /// Marks the batches from `position` on for a check on their next read, because they may now come from
    /// the disk. The range has no end, because the kernel reads ahead.
    func distrustOffsets(from position: Int64 = 0) {
        uncheckedBytes.insert(from: position, to: byteCount)
    }

    /// Verifies checksums and the order of offsets. The check starts before the batch that holds `offset` and
    /// ends at the file position `limit`.
    ///
    /// - Parameters:
    ///   - sliceStart: the position of the batch that holds `offset`. Nil if none was found: batches that
    ///     were verified before are then verified again.
    ///   - limit: a batch boundary.
    ///   - end: the position and offset at which the segment's written batches end.
    ///   - epochs: if given, leader epochs and the end of the segment are checked too. Only a `SegmentCheck`
    ///     can tell whether a fault in those is damage.
    /// - Returns: the first fault before `limit`, or that at the end of the segment.
    func findFault(
        from offset: Offset, at sliceStart: Int64?, upTo limit: Int64, end: (position: Int64, offset: Offset),
        epochs: EpochCheck?,
        buffer: IOBuffer, _ access: DiskAccess
    ) throws(LogError) -> OffsetOrder.Fault? {
        let start = try offsetIndex(near: offset, access).floor(offset: offset - 1)?.position ?? 0
        let limit = access.verifiesAll ? limit : min(limit, uncheckedBytes.bounds.upperBound)
        var scanner = try scanner(from: start, to: end.position, buffer: buffer, access)
        scanner.windowLimit = limit
        if let sliceStart, start < limit {
            let unchecked = uncheckedBytes.first(in: start..<limit) ?? limit
            scanner.verifiedEnd = access.verifiesAll ? min(unchecked, sliceStart) : unchecked
        }
        var order = OffsetOrder(from: baseOffset, to: end.offset)
        while scanner.position < limit || (scanner.position == limit && order.needsNextBatch) {
            let position = scanner.position
            var fault: OffsetOrder.Fault?
            do {
                guard let header = try scanner.next(verifying: position < limit) else { break }
                fault = order.checkBatch(header, at: position)
                if fault == nil, !health.hasForeignEpochs, epochs?.accepts(header) == false {
                    fault = .init(position: position, reason: "leader epoch \(header.partitionLeaderEpoch)")
                }
            } catch {
                guard case .corrupt(_, _, let reason) = error else { throw error }
                fault = OffsetOrder.Fault(position: position, reason: reason)
            }
            if let fault { return fault.position < limit ? fault : nil }
        }
        if epochs != nil, isSealed, limit == end.position, order.expectedOffset < end.offset,
            !health.mayEndEarly, health.faults.isEmpty
        {
            return OffsetOrder.Fault(position: limit, reason: "the file ends before offset \(end.offset)")
        }
        // The first batch of the scan stays unchecked: its offset was not compared with its predecessor's.
        let first = start <= uncheckedBytes.bounds.lowerBound ? start : max(start, sliceStart ?? limit)
        if first < limit { uncheckedBytes.remove(first..<limit) }
        return nil
    }
}
