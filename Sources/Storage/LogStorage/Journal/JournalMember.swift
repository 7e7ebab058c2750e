internal import Synchronization
internal import SystemIO

/// What a journal knows of one lane.
final class JournalMember: @unchecked Sendable {
    // @unchecked: the variables are used under the journal's lock.

    /// The newest frame that lists this member.
    var lastSequence: UInt64 = 0
    /// The logs whose segments the lane has to sync for a checkpoint.
    var logsToSync: [JournaledLog] = []
    /// Whether the lane has ended with all its segments synced.
    var hasLeft = false

    /// Held while the lane copies an entry, so that a frame's writer can wait for it. No other lane takes it.
    let copying = ContendedLock()

    private let hasNews = Atomic(false)
    private let needsWakeUp = Atomic(false)
    private let wake: @Sendable () -> Void

    init(wake: @escaping @Sendable () -> Void) { self.wake = wake }

    func noteNews() {
        if hasNews.exchange(true, ordering: .sequentiallyConsistent) { return }
        needsWakeUp.store(true, ordering: .releasing)
    }

    /// Call it without the journal's lock, which the lane needs first.
    func wakeIfNeeded() {
        if needsWakeUp.load(ordering: .relaxed), needsWakeUp.exchange(false, ordering: .acquiring) { wake() }
    }

    /// Whether the journal has changed for this lane since the last call.
    func takeNews() -> Bool { hasNews.exchange(false, ordering: .sequentiallyConsistent) }
}
