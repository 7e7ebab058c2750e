internal import RecordFormat
internal import SystemIO

/// Recognizes a log whose files are intact, but older than the inventory, as in a copy of a running node.
///
/// If there is no other copy, nothing can repair such a log, and readers and coordinators would wait at its
/// end for ever. So it goes on from there, as after a crash.
enum OlderLogState {
    /// Ends the log at the offset that `endOffset` has found.
    static func accept(_ log: PartitionLog, endOffset: Offset) throws(LogError) {
        // The inventory describes the newer indexes.
        let segment = log.segments[log.segments.floorIndex(endOffset) ?? 0]
        (segment.health.digests, segment.health.isSuspect) = (nil, true)
        if segment.isSealed { try IndexRebuild.perform(on: segment, defect: nil) }
        try log.truncate(to: max(endOffset, log.logStartOffset), because: .missingEnd)
    }

    /// Where the files of that earlier moment end; nil if the log is whole, or is damaged in any other way.
    static func endOffset(of segments: SegmentList, _ audit: LogAudit, wasShutDownCleanly: Bool)
        throws(IOError) -> Offset?
    {
        guard audit.inventory != nil,
            let index = segments.all.firstIndex(where: { !$0.health.faults.isEmpty }),
            case let segment = segments[index], segment.health.faults.count == 1,
            segments.all[index...].allSatisfy({ !audit.showsDamage(of: $0.baseOffset) }),
            segments.all[(index + 1)...].allSatisfy({ $0.byteCount == 0 })
        else { return nil }
        let fault = segment.health.faults[0]
        let file = try segment.place.fileSystem.open(segment.filePath, .read)
        // An orderly stop leaves no preallocated space, and no batch that is partly written.
        if wasShutDownCleanly { return fault.positions.isEmpty ? fault.offsets.lowerBound : nil }
        // Batches may follow the zeros, from a journal that was copied later.
        if try WrittenBytes(file).isBlank(fault.positions) { return fault.offsets.lowerBound }
        let start = OffsetPosition(offset: fault.offsets.lowerBound, position: fault.positions.lowerBound)
        let tail = try CutTail(of: file, segment: segment.baseOffset, from: start)
        return tail.isDamaged || tail.hasLaterBatches ? nil : start.offset
    }
}
