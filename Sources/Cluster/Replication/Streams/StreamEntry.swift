// What a leader pushes on a replication stream. A message is a frame with the broker's `PushHeader`, followed
// by entries. Each entry is one byte for its kind, and then these big-endian numbers:
//
//   kind  entry          fields (bytes)
//   1     records        slot (4), the follower's log end offset before them (8), high watermark (8),
//                        log start offset (8), length (4), that many bytes of whole batches
//   2     highWatermark  slot (4), high watermark (8)
//   3     ended          slot (4), the leader's lane that has the partition, or -1 for this one (4)
//   4     pong
//   5     reference      as `records` up to the log start offset, then the object's time (8) and nonce (4),
//                        start and end of the span (4 each) and of the batches (4 each), their CRC-32C (4)
internal import RecordFormat

/// The offsets that come with pushed records.
struct RecordsHeader: Equatable {
    /// The follower's log end offset before the records.
    let start: Offset
    var highWatermark: Offset
    var logStart: Offset
}

/// An entry without the batches that follow it.
enum StreamEntry: Equatable {
    case records(slot: Int, RecordsHeader, byteCount: Int)
    case highWatermark(slot: Int, Offset)
    /// The follower has to fetch the partition, and may use the slot again.
    case ended(slot: Int, otherLane: Int?)
    case pong
    case reference(slot: Int, RecordsHeader, RecordReference)

    @inline(__always)
    func write(to writer: inout ByteWriter) {
        switch self {
        case .records(let slot, let header, let byteCount):
            writer.write(kind: 1, slot)
            writer.write(header)
            writer.write(UInt32(byteCount))
        case .highWatermark(let slot, let offset):
            writer.write(kind: 2, slot)
            writer.write(offset.rawValue)
        case .ended(let slot, let otherLane):
            writer.write(kind: 3, slot)
            writer.write(Int32(otherLane ?? -1))
        case .pong: writer.write(UInt8(4))
        case .reference(let slot, let header, let reference):
            writer.write(kind: 5, slot)
            writer.write(header)
            writer.write(reference)
        }
    }

    /// Leaves `reader` after the entry's batches.
    init(from reader: inout ByteReader) throws(StreamFormatError) {
        switch try reader.field(UInt8.self) {
        case 1:
            let (slot, header, byteCount) = (try reader.count(), try reader.header(), try reader.count())
            do { try reader.skip(byteCount) } catch { throw StreamFormatError() }
            self = .records(slot: slot, header, byteCount: byteCount)
        case 2: self = .highWatermark(slot: try reader.count(), try reader.offset())
        case 3:
            let (slot, lane) = (try reader.count(), Int(try reader.field(Int32.self)))
            self = .ended(slot: slot, otherLane: lane < 0 ? nil : lane)
        case 4: self = .pong
        case 5: self = .reference(slot: try reader.count(), try reader.header(), try reader.reference())
        default: throw StreamFormatError()
        }
    }
}

extension ByteWriter {
    @inline(__always)
    fileprivate mutating func write(_ header: RecordsHeader) {
        write(header.start.rawValue)
        write(header.highWatermark.rawValue)
        write(header.logStart.rawValue)
    }

    fileprivate mutating func write(_ reference: RecordReference) {
        write(reference.object.milliseconds)
        write(reference.object.nonce)
        for range in [reference.span, reference.batches] {
            write(UInt32(range.lowerBound))
            write(UInt32(range.upperBound))
        }
        write(reference.checksum)
    }
}

extension ByteReader {
    @inline(__always)
    fileprivate mutating func header() throws(StreamFormatError) -> RecordsHeader {
        RecordsHeader(start: try offset(), highWatermark: try offset(), logStart: try offset())
    }

    fileprivate mutating func reference() throws(StreamFormatError) -> RecordReference {
        let object = RecordReference.Object(
            milliseconds: try field(UInt64.self), nonce: try field(UInt32.self))
        let (spanStart, spanEnd, start, end) = (try count(), try count(), try count(), try count())
        guard spanStart <= start, start < end, end <= spanEnd else { throw StreamFormatError() }
        return RecordReference(
            object: object, span: spanStart..<spanEnd, batches: start..<end, checksum: try field(UInt32.self))
    }
}
