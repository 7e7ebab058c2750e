internal import Synchronization

/// The cancellation flag of a compaction round. The thread that owns the log sets it, and the thread that
/// compacts the log polls it.
final class CleaningCancellation: Sendable {
    private let flag = Atomic<Bool>(false)

    init() {}

    /// True once the round is cancelled, for example because the log was truncated or closed.
    var isCancelled: Bool { flag.load(ordering: .acquiring) }

    func cancel() { flag.store(true, ordering: .releasing) }
}

/// Throttles the reads and writes of a compaction round, and throws once the round is cancelled.
struct CleaningGate: Sendable {
    let cancellation: CleaningCancellation
    let throttle: DiskThrottle
    let scheduler: DiskScheduler

    /// Returns when `byteCount` bytes may be read or written.
    func admit(_ byteCount: Int) throws(CleaningError) {
        throttle.admit(byteCount, unless: { cancellation.isCancelled })
        if cancellation.isCancelled { throw .cancelled }
    }
}
