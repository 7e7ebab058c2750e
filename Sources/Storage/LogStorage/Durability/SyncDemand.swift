internal import RecordFormat

/// The sync that a log's appends want and that has not begun.
struct SyncDemand {
    private(set) var isWanted = false
    /// The end of the last append that wants a sync. It may be unwritten when an earlier sync starts.
    private var endOffset = Offset.zero
    /// Whether all those appends allow the sync to be delayed. Only meaningful while `isWanted`.
    private(set) var mayDelay = false

    @inline(__always)
    mutating func add(through offset: Offset, mayDelay isDelayable: Bool) {
        mayDelay = isDelayable && (mayDelay || !isWanted)
        (isWanted, endOffset) = (true, offset)
    }

    /// A sync or the journal is going to make the records below `offset` durable.
    @inline(__always)
    mutating func noteCovered(through offset: Offset) { isWanted = isWanted && offset < endOffset }

    /// The appends from `offset` on are gone. Those that remain are still owed their sync.
    mutating func truncate(to offset: Offset, syncedEndOffset: Offset) {
        endOffset = min(endOffset, offset)
        (isWanted, mayDelay) = (isWanted && syncedEndOffset < endOffset, false)
    }
}
