public import RecordFormat
public import SystemIO

/// The committed part of a partition in tiered storage, as far as the local log has to know it.
public struct RemoteTier: Sendable, Equatable {
    /// Records below it are deleted in both tiers.
    public var startOffset = Offset.zero
    /// Only records below it may leave the disk.
    public var endOffset = Offset.zero
    /// Local retention also stops here: this replica has not verified the objects of later records.
    public var verifiedEndOffset = Offset(.max)
    /// A restore has brought the records below it. Local ones at those offsets may be of another history.
    public var restoredEndOffset = Offset.zero
    /// The leader epoch of the last uploaded record.
    public var lastEpoch = LeaderEpoch.none
    public var localRetention: RetentionLimits

    public init(localRetention: RetentionLimits) { self.localRetention = localRetention }
}

/// The records of a log that are not in tiered storage yet.
public struct LogTail: Sendable {
    /// The part of a local segment that belongs to the tail.
    public struct Segment: Sendable {
        public var offsets: Range<Offset>
        public var byteCount: Int64
        /// Whether the segment begins before the tail. Its `byteCount` is then an estimate.
        public var isPartial = false
        /// The time from which retention counts; `Int64.max` if only the disk could tell.
        public var newestMilliseconds: Int64
        public var createdMilliseconds: Int64

        public init(
            _ offsets: Range<Offset>, byteCount: Int64, newestMilliseconds: Int64, createdMilliseconds: Int64
        ) {
            self.offsets = offsets
            self.byteCount = byteCount
            self.newestMilliseconds = newestMilliseconds
            self.createdMilliseconds = createdMilliseconds
        }
    }

    /// Oldest first.
    public var closed: [Segment]
    public var active: Segment
    public var highWatermark: Offset
    public var lastStableOffset: Offset

    public init(closed: [Segment], active: Segment, highWatermark: Offset, lastStableOffset: Offset) {
        self.closed = closed
        self.active = active
        self.highWatermark = highWatermark
        self.lastStableOffset = lastStableOffset
    }

    public var startOffset: Offset { (closed.first ?? active).offsets.lowerBound }
    public var byteCount: Int64 { closed.reduce(active.byteCount) { $0 + $1.byteCount } }
}

/// All that another thread needs to upload a segment. Keeps the file readable, as a `LogSlice` does.
public struct ClosedSegment: Sendable {
    public let file: any File
    public let byteCount: Int64
    public let offsets: Range<Offset>
    public let lastEpoch: LeaderEpoch
    public let createdMilliseconds: Int64
    /// Those with records in the segment, wherever their markers are.
    public let abortedTransactions: [AbortedTransaction]
    /// What a replica that begins after the segment has to know of producers.
    public let producers: [ProducerEntry]
    /// Whether Kafka's compaction may have removed the last batches.
    let mayEndEarly: Bool
    let scheduler: DiskScheduler

    /// Reads all batches, and verifies their checksums and the order of their offsets.
    public func forEachBatch(_ body: (RecordBatchHeader, BufferSlice) -> Void) throws(LogError) {
        let buffer = IOBuffer.forJob(
            byteCount: min(Int(byteCount), SegmentScanner.windowByteCount) + RecordBatchHeader.byteCount)
        do {
            var scanner = try SegmentScanner(
                file: file, from: 0, segmentBaseOffset: offsets.lowerBound,
                order: OffsetOrder(from: offsets.lowerBound, to: offsets.upperBound), buffer: buffer)
            var end = offsets.lowerBound
            var loadedEnd: Int64 = 0
            while scanner.position < byteCount {
                if loadedEnd < min(scanner.position + Int64(2 * buffer.byteCount), byteCount) {
                    let next = min(scanner.position + Int64(4 * buffer.byteCount), byteCount)
                    scheduler.prepare(loadedEnd..<next, of: file, for: .upload)
                    loadedEnd = next
                }
                switch try scanner.next() {
                case .batch(let header, let position):
                    end = header.nextOffset
                    body(header, try scanner.bytes(of: header, at: position))
                case .end(_, let reason):
                    throw LogError.corrupt(path: file.path, position: scanner.position, reason: reason)
                }
            }
            guard end == offsets.upperBound || mayEndEarly else {
                throw LogError.corrupt(
                    path: file.path, position: byteCount, reason: "it ends at offset \(end)")
            }
        } catch {
            throw LogError(reading: error)
        }
    }
}
