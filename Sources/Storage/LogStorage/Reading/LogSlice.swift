public import RecordFormat
public import SystemIO

/// A range of whole record batches in one segment file, for a fetch response. Keeps the file readable even if
/// the segment is deleted meanwhile.
public struct LogSlice: Sendable {
    public let file: any File
    /// The position of the slice's first byte in the file.
    public let position: Int64
    public let byteCount: Int
    /// Base offset of the first batch; at most the offset that was asked for.
    public let firstOffset: Offset
    /// The offset after the last batch, where the next read continues.
    public let nextOffset: Offset
    /// Whether the batches were loaded from the disk and more follow; see `PartitionLog.continueBackfill`.
    public var isBackfill = false
}

extension LogSlice {
    /// Batches in a file that is not a segment of a log.
    public init(_ file: any File, _ positions: Range<Int>, offsets: Range<Offset>) {
        self.init(
            file: file, position: Int64(positions.lowerBound), byteCount: positions.count,
            firstOffset: offsets.lowerBound, nextOffset: offsets.upperBound)
    }
}

/// What a read would find; see `PartitionLog.extent`.
public struct LogExtent: Sendable {
    /// The bytes that the reader may see in the segment of its offset.
    public let byteCount: Int
    /// Whether the reader may also see records of a later segment, so that `byteCount` will not grow.
    public let isInOlderSegment: Bool
    /// Whether the first batch was loaded from the disk.
    public let isLoaded: Bool
}

/// The offset up to which a read may return records.
public enum ReadLimit: Sendable {
    /// Read all written records. For followers, recovery and tools.
    case logEnd
    /// Read the records that all in-sync replicas have. For consumers.
    case highWatermark
    /// Read up to the first open transaction or the high watermark. For consumers with `read_committed`.
    case lastStableOffset
}

/// The result of `PartitionLog.read`: the batches found, and the log's current offsets.
public struct LogReadResult: Sendable {
    /// The batches found; nil if no record is visible yet at or after the requested offset.
    public let slice: LogSlice?
    public let logStartOffset: Offset
    public let highWatermark: Offset
    public let lastStableOffset: Offset
    public let logEndOffset: Offset
}
