// What a leader pushes on a replication stream. A message is a frame with the broker's `PushHeader`, followed
// by entries. Each entry is one byte for its kind, and then these big-endian numbers:
//
//   kind  entry          fields (bytes)
//   1     records        slot (4), the follower's log end offset before them (8), high watermark (8),
//                        log start offset (8), length (4), that many bytes of whole batches
//   2     highWatermark  slot (4), high watermark (8)
//   3     ended          slot (4), the leader's lane that has the partition, or -1 for this one (4)
//   4     pong
internal import RecordFormat

/// An entry without the batches that follow it.
enum StreamEntry: Equatable {
    case records(slot: Int, from: Offset, highWatermark: Offset, logStart: Offset, byteCount: Int)
    case highWatermark(slot: Int, Offset)
    /// The follower has to fetch the partition, and may use the slot again.
    case ended(slot: Int, otherLane: Int?)
    case pong

    @inline(__always)
    func write(to writer: inout ByteWriter) {
        switch self {
        case .records(let slot, let offset, let highWatermark, let logStart, let byteCount):
            writer.write(kind: 1, slot)
            writer.write(offset.rawValue)
            writer.write(highWatermark.rawValue)
            writer.write(logStart.rawValue)
            writer.write(UInt32(byteCount))
        case .highWatermark(let slot, let offset):
            writer.write(kind: 2, slot)
            writer.write(offset.rawValue)
        case .ended(let slot, let otherLane):
            writer.write(kind: 3, slot)
            writer.write(Int32(otherLane ?? -1))
        case .pong: writer.write(UInt8(4))
        }
    }

    /// Leaves `reader` after the entry's batches.
    init(from reader: inout ByteReader) throws(StreamFormatError) {
        switch try reader.field(UInt8.self) {
        case 1:
            let (slot, offset) = (try reader.count(), try reader.offset())
            let (highWatermark, logStart) = (try reader.offset(), try reader.offset())
            let byteCount = try reader.count()
            do { try reader.skip(byteCount) } catch { throw StreamFormatError() }
            self = .records(
                slot: slot, from: offset, highWatermark: highWatermark, logStart: logStart,
                byteCount: byteCount)
        case 2: self = .highWatermark(slot: try reader.count(), try reader.offset())
        case 3:
            let (slot, lane) = (try reader.count(), Int(try reader.field(Int32.self)))
            self = .ended(slot: slot, otherLane: lane < 0 ? nil : lane)
        case 4: self = .pong
        default: throw StreamFormatError()
        }
    }
}
