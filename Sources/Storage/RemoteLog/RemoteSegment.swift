// A segment in a manifest, big endian:
//
//   offset size field
//        0    8 startOffset
//        8    8 endOffset
//       16    8 newestMilliseconds
//       24    8 nonce
//       32    4 byteCount
//       36    4 indexByteCount
//       40    4 leaderEpoch
//       44    4 lastEpoch
//       48

public import RecordFormat

/// An object with record batches, as the log had them, followed by their `SegmentIndex`.
public struct RemoteSegment: Hashable, Sendable {
    /// The end of the previous segment. After DeleteRecords it may lie inside the first batch.
    public var startOffset: Offset
    public var endOffset: Offset
    /// The largest timestamp; for records without timestamps, the time of the local segment.
    public var newestMilliseconds: Int64 = 0
    /// Random, so that no two attempts to upload share a name.
    public var nonce: UInt64
    /// The size of the batches.
    public var byteCount: Int64 = 0
    public var indexByteCount: Int64 = 0
    /// The epoch of the leader that uploaded it.
    public var leaderEpoch: LeaderEpoch
    /// The leader epoch of the last record.
    public var lastEpoch = LeaderEpoch.none

    static let encodedByteCount = 48
    /// Enough for millions of producers and aborted transactions.
    static let maximumIndexByteCount: Int64 = 1 << 29
    /// Offsets and epochs from a bucket leave room to count on.
    static let maximumOffset = Offset(1 << 62)
    private static let maximumEpoch = LeaderEpoch(1 << 30)

    public init(_ offsets: Range<Offset>, leaderEpoch: LeaderEpoch, nonce: UInt64) {
        startOffset = offsets.lowerBound
        endOffset = offsets.upperBound
        self.leaderEpoch = leaderEpoch
        self.nonce = nonce
    }

    public var objectByteCount: Int64 { byteCount + indexByteCount }

    var isValid: Bool {
        startOffset >= .zero && startOffset < endOffset && endOffset <= Self.maximumOffset
            && indexByteCount <= Self.maximumIndexByteCount && leaderEpoch > .none
            && leaderEpoch <= Self.maximumEpoch
    }

    init(from reader: inout ByteReader) throws(ByteReaderError) {
        startOffset = Offset(try reader.read())
        endOffset = Offset(try reader.read())
        newestMilliseconds = try reader.read()
        nonce = try reader.read()
        byteCount = Int64(try reader.read(UInt32.self))
        indexByteCount = Int64(try reader.read(UInt32.self))
        leaderEpoch = LeaderEpoch(try reader.read())
        lastEpoch = LeaderEpoch(try reader.read())
    }

    /// The segments one after the other.
    public static func encode(_ segments: some Sequence<RemoteSegment>) -> [UInt8] {
        var writer = ByteWriter()
        for segment in segments {
            writer.write(segment.startOffset.rawValue)
            writer.write(segment.endOffset.rawValue)
            writer.write(segment.newestMilliseconds)
            writer.write(segment.nonce)
            writer.write(UInt32(segment.byteCount))
            writer.write(UInt32(segment.indexByteCount))
            writer.write(segment.leaderEpoch.rawValue)
            writer.write(segment.lastEpoch.rawValue)
        }
        return writer.bytes
    }

    /// The reverse of `encode`; nil if the last segment is cut off.
    public static func decode(_ bytes: [UInt8]) -> [RemoteSegment]? {
        var reader = ByteReader(bytes.span.bytes)
        var segments: [RemoteSegment] = []
        while !reader.isAtEnd {
            guard let segment = try? RemoteSegment(from: &reader) else { return nil }
            segments.append(segment)
        }
        return segments
    }
}
