internal import RecordFormat
internal import SystemIO

/// Finds segments that retention or compaction has removed, and that a copy in several passes has brought
/// back. Taken for a part of the log, they would hide the end of the segment that has replaced them.
struct LeftoverSegments {
    let opening: LogOpening
    let place: LogPlace
    let context: ScanContext
    /// The segments that the inventory lists, by their base offsets.
    let records: [Offset: LogInventory.Segment]

    /// The segments before the first listed one, all of whose records are below the log start offset.
    func expired(among bases: [Offset]) -> [Offset] {
        guard let first = records.keys.min(), first <= opening.logStartOffset ?? .zero, bases.contains(first),
            !opening.configuration.cleanupPolicy.contains(.compact)
        else { return [] }
        return bases.filter { $0 < first }
    }

    /// The segments whose offsets an earlier segment covers.
    /// - Parameter bases: in ascending order.
    func covered(among bases: [Offset]) throws -> [Offset] {
        var covered: [Offset] = []
        var end = Offset.zero
        for (index, base) in bases.enumerated() {
            if base < end {
                covered.append(base)
            } else if index + 1 < bases.count {
                end = try coveredEnd(of: base, later: bases[(index + 1)...]) ?? base
            }
        }
        return covered
    }

    private func coveredEnd(of base: Offset, later: ArraySlice<Offset>) throws -> Offset? {
        let (next, path) = (later[later.startIndex], place.filePath(.log, base))
        let record = records[base]
        let isOverlapped = record?.endOffset ?? next > next
        guard isOverlapped || opening.configuration.cleanupPolicy.contains(.compact),
            let byteCount = try place.fileSystem.attributes(of: path)?.byteCount,
            isOverlapped || byteCount != record?.byteCount
        else { return nil }
        let file = try place.fileSystem.open(path, .read)
        guard isOverlapped || (try? endByIndex(of: base, file, byteCount)) ?? next > next else { return nil }
        var survey = try SegmentSurvey(salvaging: PacedReader(file), of: base, from: 0)
        while try survey.next() != nil {}
        if let record, isOverlapped, survey.nextOffset > next { return record.endOffset }
        // No checksum covers a base offset, so the end counts only if a later segment confirms it.
        return later.contains(survey.nextOffset) ? survey.nextOffset : nil
    }

    /// Reads only the headers after the last index entry, and verifies nothing.
    private func endByIndex(of base: Offset, _ file: any File, _ byteCount: Int64) throws -> Offset {
        let index = try place.fileSystem.open(place.filePath(.offsetIndex, base), .read)
        let count = try index.read(into: context.buffer, 0..<4, at: max(try index.byteCount() - 4, 0))
        let position = count == 4 ? min(Int64(context.buffer.bigEndianUInt32(at: 0)), byteCount) : 0
        var scanner = BatchScanner(file: file, from: position, to: byteCount, buffer: context.buffer)
        var end = base
        while let header = try scanner.next() { end = header.nextOffset }
        return end
    }
}
