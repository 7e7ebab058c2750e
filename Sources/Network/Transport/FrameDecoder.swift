internal import Base
internal import SystemIO

/// Splits a byte stream into frames. A frame is a four-byte big-endian length followed by that many bytes.
///
/// The decoder keeps only an incomplete length prefix and the length of the current frame. It never reads or
/// copies frame bodies.
struct FrameDecoder {
    /// The result of decoding the next frame from a range of bytes.
    enum Step: Equatable {
        /// The bytes ended before a length prefix was complete.
        case needsBytes
        /// The body of a complete frame is at `range`. The next frame follows it.
        case frame(range: Range<Int>)
        /// A frame body of `byteCount` bytes has begun, but has not been received completely.
        case partial(byteCount: Int)
        /// The length prefix is negative or exceeds the maximum frame size.
        case badLength(Int32)
    }

    private(set) var maximumByteCount: Int
    private var headerByteCount = 0
    private var header: UInt32 = 0
    /// The length of the frame that is being received; nil if its length prefix has not been decoded yet.
    private(set) var frameByteCount: Int?

    init(maximumByteCount: Int) { self.maximumByteCount = min(maximumByteCount, Int(Int32.max)) }

    /// Sets the maximum frame size. It applies to frames whose length prefix is not decoded yet.
    mutating func limitFrames(byteCount: Int) { maximumByteCount = min(byteCount, Int(Int32.max)) }

    /// Whether a frame is partly received, even if only a part of its length prefix.
    var isWithinFrame: Bool { headerByteCount > 0 || frameByteCount != nil }

    /// Decodes the next frame in `buffer` from `position` to `end`, and advances `position`.
    mutating func next(_ buffer: IOBuffer, _ position: inout Int, end: Int) -> Step {
        if frameByteCount == nil {
            if headerByteCount == 0 && end - position >= 4 {
                header = buffer.bigEndianUInt32(at: position)
                position += 4
            } else {
                while headerByteCount < 4 && position < end {
                    header = header << 8 | UInt32(buffer.byte(at: position))
                    headerByteCount += 1
                    position += 1
                }
                if headerByteCount < 4 { return .needsBytes }
                headerByteCount = 0
            }
            let length = Int32(bitPattern: header)
            if length < 0 || Int(length) > maximumByteCount { return .badLength(length) }
            frameByteCount = Int(length)
        }
        guard let byteCount = frameByteCount else { return .needsBytes }
        if end - position >= byteCount {
            let start = position
            position += byteCount
            frameByteCount = nil
            return .frame(range: start..<position)
        }
        return .partial(byteCount: byteCount)
    }

    /// Tells the decoder that the caller has received the rest of a frame that `next` returned as `partial`.
    /// The decoder then expects the next length prefix.
    mutating func finishFrame() { frameByteCount = nil }
}
