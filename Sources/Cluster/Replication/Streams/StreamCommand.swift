// What a follower sends on a replication stream, in the field `commands` of ReplicaStream requests. Each
// command is one byte for its kind, and then these big-endian numbers:
//
//   kind  command   fields (bytes)
//   1     join      slot (4), topic ID (16), partition (4), leader epoch (4), last fetched epoch (4),
//                   request number (8), offsets (24), length of the topic's name (1), that name
//   2     progress  slot (4), offsets (24)
//   3     leave     slot (4)
//   4     confirm   size of the messages that were received since the last confirm (4)
//   5     ping
//   6     relay off: the follower takes no references from now on, as at the stream's start
//   7     relay on
//
// The offsets are the log end offset, the synced end offset and the log start offset.
internal import RecordFormat

/// A message of a replication stream is malformed. Its connection is closed.
public struct StreamFormatError: Error, Sendable {}

/// How far a follower's log goes.
struct StreamOffsets: Equatable {
    var logEnd = Offset.zero
    var syncedEnd = Offset.zero
    var logStart = Offset.zero
}

/// A follower's request to get a partition through the stream. It is checked like a fetch.
struct StreamJoin: Equatable {
    let partition: TopicPartition
    let topicID: TopicID
    let leaderEpoch: LeaderEpoch
    let lastFetchedEpoch: LeaderEpoch
    /// Orders the join among the follower's fetches; see `FollowerProgress.requestNumber`.
    let requestNumber: UInt64
    let offsets: StreamOffsets
}

/// A *slot* is a small number that stands for a partition from its `join` until `StreamEntry.ended`.
enum StreamCommand: Equatable {
    indirect case join(slot: Int, StreamJoin)
    case progress(slot: Int, StreamOffsets)
    case leave(slot: Int)
    case confirm(byteCount: Int)
    case ping
    case relay(Bool)

    @inline(__always)
    func write(to writer: inout ByteWriter) {
        switch self {
        case .join(let slot, let join):
            writer.write(kind: 1, slot)
            writer.write(join)
        case .progress(let slot, let offsets):
            writer.write(kind: 2, slot)
            writer.write(offsets)
        case .leave(let slot): writer.write(kind: 3, slot)
        case .confirm(let byteCount): writer.write(kind: 4, byteCount)
        case .ping: writer.write(UInt8(5))
        case .relay(let isOn): writer.write(UInt8(isOn ? 7 : 6))
        }
    }

    init(from reader: inout ByteReader) throws(StreamFormatError) {
        switch try reader.field(UInt8.self) {
        case 1: self = .join(slot: try reader.count(), try reader.join())
        case 2: self = .progress(slot: try reader.count(), try reader.offsets())
        case 3: self = .leave(slot: try reader.count())
        case 4: self = .confirm(byteCount: try reader.count())
        case 5: self = .ping
        case 6: self = .relay(false)
        case 7: self = .relay(true)
        default: throw StreamFormatError()
        }
    }
}

extension ByteWriter {
    mutating func write(kind: UInt8, _ number: Int) {
        write(kind)
        write(UInt32(number))
    }

    fileprivate mutating func write(_ offsets: StreamOffsets) {
        write(offsets.logEnd.rawValue)
        write(offsets.syncedEnd.rawValue)
        write(offsets.logStart.rawValue)
    }

    fileprivate mutating func write(_ join: StreamJoin) {
        write(join.topicID.rawValue.high)
        write(join.topicID.rawValue.low)
        write(join.partition.partition)
        write(join.leaderEpoch.rawValue)
        write(join.lastFetchedEpoch.rawValue)
        write(join.requestNumber)
        write(join.offsets)
        write(UInt8(join.partition.topic.utf8.count))
        write(utf8: join.partition.topic)
    }
}

extension ByteReader {
    @inline(__always)
    mutating func field<Value: FixedWidthInteger & BitwiseCopyable>(_ type: Value.Type)
        throws(StreamFormatError) -> Value
    {
        do { return try read(type) } catch { throw StreamFormatError() }
    }

    mutating func count() throws(StreamFormatError) -> Int { Int(try field(UInt32.self)) }

    mutating func offset() throws(StreamFormatError) -> Offset {
        let offset = Offset(try field(Int64.self))
        guard offset >= .zero else { throw StreamFormatError() }
        return offset
    }

    fileprivate mutating func offsets() throws(StreamFormatError) -> StreamOffsets {
        StreamOffsets(logEnd: try offset(), syncedEnd: try offset(), logStart: try offset())
    }

    fileprivate mutating func join() throws(StreamFormatError) -> StreamJoin {
        let topicID = TopicID(UniqueID(high: try field(UInt64.self), low: try field(UInt64.self)))
        let index = try field(Int32.self)
        let epochs = (LeaderEpoch(try field(Int32.self)), LeaderEpoch(try field(Int32.self)))
        let (number, offsets) = (try field(UInt64.self), try offsets())
        var name: [UInt8] = []
        for _ in 0..<(try field(UInt8.self)) { name.append(try field(UInt8.self)) }
        guard let topic = String(validating: name, as: UTF8.self) else { throw StreamFormatError() }
        return StreamJoin(
            partition: TopicPartition(topic: topic, partition: index), topicID: topicID,
            leaderEpoch: epochs.0, lastFetchedEpoch: epochs.1, requestNumber: number, offsets: offsets)
    }
}
