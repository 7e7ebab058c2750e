public import RecordFormat
public import SystemIO

/// A place in the segments of a stray folder, from which their intact batches can be read.
public struct StrayCursor: Sendable, Equatable {
    /// The base offset of a segment. If there is no such segment, the next one is read from its start.
    public let segment: Offset
    public let position: Int64

    /// A read ends with the batch that reaches this size.
    private static let readByteCount = 1 << 20

    public init(segment: Offset = .zero, position: Int64 = 0) {
        (self.segment, self.position) = (segment, max(position, 0))
    }

    /// Passes the next batches to `body`, and skips damage. Waits for the disk.
    /// - Returns: where to continue; nil after the last segment.
    public func readBatches(
        of folder: StrayFolder, _ fileSystem: any FileSystem, _ body: (RecordBatchHeader, BufferSlice) -> Void
    ) throws(IOError) -> StrayCursor? {
        // The names have the order of their offsets.
        let first = LogLayout.fileName(.log, max(segment, .zero))
        guard let name = folder.recordFiles.first(where: { $0.name >= first })?.name,
            let base = LogLayout.parse(fileName: name)?.baseOffset
        else { return nil }
        let file = try fileSystem.open(LogLayout.path(folder.path, name), .read)
        var survey = try SegmentSurvey(
            salvaging: PacedReader(file), of: base, from: base == segment ? position : 0)
        var byteCount = 0
        while let (header, start) = try survey.next() {
            body(header, try survey.bytes(of: header, at: start))
            byteCount += header.byteCount
            if byteCount >= Self.readByteCount {
                return StrayCursor(segment: base, position: start + Int64(header.byteCount))
            }
        }
        return StrayCursor(segment: base + 1)
    }
}
