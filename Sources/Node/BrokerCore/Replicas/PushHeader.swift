// A message that a leader pushes begins with these big-endian numbers, and goes on with `StreamEntry`s:
//
//   bytes  field
//   4      -1, in the place of a correlation ID
//   4      the stream ID of the request that has opened the stream
internal import KafkaProtocol
internal import NodeLinks
internal import SystemIO

/// The beginning of a message on a replication stream.
enum PushHeader {
    static let byteCount = 8

    static func store(streamID: Int32, in frame: BufferSlice) {
        frame.buffer.storeBigEndian(UInt32(bitPattern: NodeLink.pushID), at: frame.range.lowerBound)
        frame.buffer.storeBigEndian(UInt32(bitPattern: streamID), at: frame.range.lowerBound + 4)
    }

    /// Nil if the frame is too short.
    static func split(_ frame: BufferSlice) -> (streamID: Int32, entries: BufferSlice)? {
        guard frame.byteCount >= byteCount else { return nil }
        let streamID = Int32(bitPattern: frame.buffer.bigEndianUInt32(at: frame.range.lowerBound + 4))
        return (streamID, BufferSlice(frame.buffer, frame.range.dropFirst(byteCount)))
    }
}

extension ReplicaStreamRequest {
    /// The sequence of the request that closes a stream and leaves its connection open.
    static let closingSequence: Int64 = -1
    /// The ID of a stream that has its connection to itself.
    static let soleStreamID: Int32 = 0
}
