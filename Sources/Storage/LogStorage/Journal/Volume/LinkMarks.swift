/// Decides when the `JournalLink` of a journal gets a new mark: once a second while frames are written, and
/// before a checkpoint retires frames.
struct LinkMarks {
    /// The last mark, which is durable.
    var stored = JournalLink.Mark()
    /// Set when a second has passed.
    var isDue = false

    /// Whether a checkpoint cannot retire its frames without a new mark.
    /// - Parameter syncedSequence: the segments have the entries of all frames before this one.
    func isAwaited(firstLiveSequence: UInt64, syncedSequence: UInt64) -> Bool {
        syncedSequence > max(firstLiveSequence, stored.syncedSequence)
    }

    func next(_ frames: borrowing FrameQueue, firstLiveSequence: UInt64, syncedSequence: UInt64)
        -> JournalLink.Mark?
    {
        // The sequences of an earlier file say nothing about this one.
        let durable = frames.durableSequence >= firstLiveSequence ? frames.durableSequence : 0
        let isAwaited = isAwaited(firstLiveSequence: firstLiveSequence, syncedSequence: syncedSequence)
        guard isAwaited || isDue && durable > stored.durableSequence else { return nil }
        return JournalLink.Mark(durableSequence: durable, syncedSequence: syncedSequence)
    }
}
