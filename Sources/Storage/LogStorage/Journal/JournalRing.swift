internal import Base

/// The space in a journal's file, used as a ring. A frame is never split: if it does not fit before the end,
/// it goes to the start.
///
///     not wrapped   | header | free | live frames | free |
///                                   tail          head
///     wrapped       | header | live frames | free | live frames | skipped |
///                                          head   tail
struct JournalRing {
    static let start = JournalFormat.blockByteCount

    /// The size of the file. It may grow at any time.
    var end = JournalRing.start
    private var head = JournalRing.start
    private var tail = JournalRing.start
    /// While the ring is wrapped: where the older live frames end.
    private var wrapPosition: Int?

    /// The size of the largest frame that fits.
    var room: Int { wrapPosition == nil ? max(end - head, tail - Self.start) : tail - head }

    var liveByteCount: Int {
        guard let wrapPosition else { return head - tail }
        return wrapPosition - tail + head - Self.start
    }

    /// The bytes that frames can take before more are released.
    var freeByteCount: Int { wrapPosition == nil ? end - Self.start - liveByteCount : tail - head }

    /// - Returns: the position for the next frame.
    mutating func allocate(_ byteCount: Int) -> Int {
        invariant(byteCount <= room, "a frame of \(byteCount) bytes in a journal with room for \(room)")
        if wrapPosition == nil, byteCount > end - head {
            wrapPosition = head
            head = Self.start
        }
        defer { head += byteCount }
        return head
    }

    /// Frees the space of all frames before the live frame at `position`.
    mutating func release(before position: Int) {
        let isLive =
            wrapPosition.map { position < head || (tail..<$0).contains(position) }
            ?? (tail..<head).contains(position)
        invariant(isLive, "no live frame begins at byte \(position) of the journal")
        if position < tail { wrapPosition = nil }
        tail = position
    }
}
