// The end of a segment's object, in the frame of BucketFormat.swift with the magic "DMQI":
//
//   nonce (8)
//   list of chunks:                byteCount (4), endOffset (8), largestTimestamp (8), CRC-32C (4)
//   list of aborted transactions:  producerID, firstOffset, lastOffset, lastStableOffset (8 each)
//   list of bytes:                 a producer snapshot in Kafka's format

internal import Base
public import LogStorage
internal import ObjectStore
public import RecordFormat
internal import SystemIO

/// What readers and new replicas need to know of a segment besides its batches.
public struct SegmentIndex: Equatable, Sendable {
    /// Whole batches that are downloaded, verified and cached together.
    public struct Chunk: Equatable, Sendable {
        /// In the object.
        public let position: Int64
        public fileprivate(set) var byteCount = 0
        public fileprivate(set) var endOffset = Offset.zero
        public fileprivate(set) var largestTimestamp = Timestamp.none
        public fileprivate(set) var checksum: UInt32 = 0
    }

    /// That of the segment, so that another object under its name is noticed.
    let nonce: UInt64
    public private(set) var chunks: [Chunk] = []
    /// In the order of their markers.
    public private(set) var abortedTransactions: [AbortedTransaction] = []
    /// At the end of the segment.
    public var producers: [ProducerEntry] = []

    /// The size of the batches.
    var byteCount: Int64 { chunks.last.map { $0.position + Int64($0.byteCount) } ?? 0 }

    /// The index of the first chunk with records from `offset` on; the number of chunks if none has any.
    public func chunkIndex(containing offset: Offset) -> Int {
        chunks.firstIndex(inSuffix: { $0.endOffset > offset })
    }

    /// The transactions that a `read_committed` consumer of these offsets has to leave out.
    public func abortedTransactions(from start: Offset, upTo end: Offset) -> [AbortedTransaction] {
        var found: [AbortedTransaction] = []
        let first = abortedTransactions.firstIndex(inSuffix: { $0.lastOffset >= start })
        for transaction in abortedTransactions[first...] {
            if transaction.firstOffset < end { found.append(transaction) }
            if transaction.lastStableOffset >= end { break }
        }
        return found
    }
}

extension SegmentIndex {
    /// The first chunk is smaller by this factor, so that a backfill gets its first records sooner.
    private static let firstChunkDivisor = 16

    /// Reads and verifies consecutive local segments, and indexes their batches with these offsets.
    /// - Returns: also the ranges of the files that have those batches.
    /// - Throws: `unreadableSource` if a segment is damaged.
    static func make(
        of sources: [ClosedSegment], _ offsets: Range<Offset>, nonce: UInt64, chunkByteCount: Int
    )
        throws(ObjectStoreError) -> (index: SegmentIndex, batches: [ObjectPart])
    {
        var (index, parts) = (SegmentIndex(nonce: nonce), [ObjectPart]())
        index.abortedTransactions = Set(sources.flatMap(\.abortedTransactions))
            .filter { $0.firstOffset < offsets.upperBound }.sorted { $0.lastOffset < $1.lastOffset }
        index.producers = sources.last?.producers.filter { $0.lastDataOffset < offsets.upperBound } ?? []
        for source in sources {
            let before = index.byteCount
            var position: Int64 = 0
            do throws(LogError) {
                try source.forEachBatch { header, batch in
                    if header.lastOffset < offsets.lowerBound {
                        position += Int64(header.byteCount)
                    } else if header.baseOffset < offsets.upperBound {
                        index.addBatch(header, batch, chunkByteCount: chunkByteCount)
                    }
                }
            } catch {
                throw ObjectStoreError(.unreadableSource, "\(error)")
            }
            parts.append(.file(source.file, position..<position + index.byteCount - before))
        }
        return (index, parts)
    }

    private mutating func addBatch(_ header: RecordBatchHeader, _ batch: BufferSlice, chunkByteCount: Int) {
        let limit = chunks.count == 1 ? chunkByteCount / Self.firstChunkDivisor : chunkByteCount
        let fits = chunks.last.map { $0.byteCount + header.byteCount <= limit } ?? false
        var chunk = fits ? chunks.removeLast() : Chunk(position: byteCount)
        chunk.byteCount += header.byteCount
        chunk.endOffset = header.nextOffset
        chunk.largestTimestamp = max(chunk.largestTimestamp, header.maxTimestamp)
        chunk.checksum = CRC32C.extended(chunk.checksum, with: batch.bytes)
        chunks.append(chunk)
    }

    /// Nil if no record has a timestamp.
    var newestMilliseconds: Int64? {
        chunks.map(\.largestTimestamp).filter { $0 > Timestamp.none }.max()?.rawValue
    }
}

extension SegmentIndex: BucketFormat {
    public static var magic: String { "DMQI" }

    public init?(from reader: inout ByteReader) throws(ByteReaderError) {
        self.init(nonce: try reader.read())
        for _ in 0..<(try reader.readCount()) {
            let chunk = Chunk(
                position: byteCount, byteCount: Int(try reader.read(Int32.self)),
                endOffset: Offset(try reader.read()), largestTimestamp: Timestamp(try reader.read()),
                checksum: try reader.read())
            let previousEnd = chunks.last?.endOffset ?? .zero
            guard chunk.byteCount >= RecordBatchHeader.byteCount, chunk.endOffset > previousEnd else {
                return nil
            }
            chunks.append(chunk)
        }
        for _ in 0..<(try reader.readCount()) {
            abortedTransactions.append(
                AbortedTransaction(
                    producerID: ProducerID(try reader.read()), firstOffset: Offset(try reader.read()),
                    lastOffset: Offset(try reader.read()), lastStableOffset: Offset(try reader.read())))
        }
        let snapshotByteCount = try reader.readCount()
        let snapshot = try reader.readBytes(snapshotByteCount)
        guard let entries = try? ProducerSnapshotFile.decode(snapshot) else { return nil }
        producers = entries
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(nonce)
        writer.write(count: chunks.count)
        for chunk in chunks {
            writer.write(count: chunk.byteCount)
            writer.write(chunk.endOffset.rawValue)
            writer.write(chunk.largestTimestamp.rawValue)
            writer.write(chunk.checksum)
        }
        writer.write(count: abortedTransactions.count)
        for transaction in abortedTransactions {
            writer.write(transaction.producerID.rawValue)
            writer.write(transaction.firstOffset.rawValue)
            writer.write(transaction.lastOffset.rawValue)
            writer.write(transaction.lastStableOffset.rawValue)
        }
        let snapshot = ProducerSnapshotFile.encode(producers)
        writer.write(count: snapshot.count)
        writer.write(snapshot)
    }
}
