/// Shared buffers that receive many frames at a time. Each buffer is filled from start to end, and is reused
/// from its start once no slice references it.
struct SharedReceiveMemory {
    private let pool: BufferShare
    private var current: IOBuffer?
    private var filled = 0
    /// The size of a buffer, and what must be left of it for a receive to begin.
    static let bufferByteCount = 512 << 10
    static let leastByteCount = 64 << 10
    /// The buffer size when the share is exhausted. It fits a heartbeat request or a frame's length prefix.
    /// Each connection can exceed the share by this much, which is 15 MiB for 15,000 connections.
    static let scarceByteCount = 1 << 10

    init(pool: BufferShare) { self.pool = pool }

    /// A buffer and where its room begins.
    mutating func room() -> (buffer: IOBuffer, position: Int) {
        if filled > 0 && isKnownUniquelyReferenced(&current) { filled = 0 }
        if let current, current.byteCount - filled >= Self.leastByteCount, !pool.isOverdrawn {
            return (current, filled)
        }
        current = nil
        let fresh =
            pool.acquire(byteCount: Self.bufferByteCount) ?? pool.takeAlways(byteCount: Self.scarceByteCount)
        current = fresh
        filled = 0
        return (fresh, 0)
    }

    /// Notes that `byteCount` bytes were received into the room.
    mutating func advance(by byteCount: Int) { filled += byteCount }
}
