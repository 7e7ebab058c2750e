internal import Base
internal import SystemIO

/// Decides when the tails of one lane in one log directory are written. Times are monotonic nanoseconds.
///
/// | a tail is written | by |
/// | --- | --- |
/// | when it is large, and for a checkpoint of the journal | its log, in the background |
/// | when it is old, when the load pauses, and when memory runs short | this type, in the background |
/// | before an append that may not wait, a roll, a truncation, a check and a stop | its log, at once |
final class TailSchedule {
    /// Shared by all lanes of the node.
    let memory: BufferPool
    /// Whether a tail has grown since the last call of `writeDue`.
    var hasAppends = false
    /// Set while writes pause because one has found the disk full. That can happen in spite of the
    /// preallocation on a copy-on-write file system.
    private(set) var retryTime: UInt64?
    /// The logs with a tail, oldest first. Each is listed once.
    private var waiting = Backlog<(log: JournaledLog, dueTime: UInt64)>()
    private var pauseTime: UInt64 = 0
    private let disk: LaneDisk
    private let options: JournalOptions

    /// More writes at a time would make a turn long, or occupy all cores with the kernel's workers.
    private static let writeLimit = 16
    private static let retryNanoseconds: UInt64 = 1_000_000_000

    init(memory: BufferPool, _ disk: LaneDisk, _ options: JournalOptions) {
        self.memory = memory
        self.disk = disk
        self.options = options
    }

    func add(_ log: JournaledLog) {
        if exchange(&log.isTailScheduled, with: true) { return }
        waiting.append((log, disk.now + options.tailAgeNanoseconds))
    }

    func noteFullDisk() { retryTime = disk.now + Self.retryNanoseconds }

    func retry() { retryTime = nil }

    /// Queues the writes that are due.
    /// - Returns: when the next one is due; nil if none is, or if a write has to complete first.
    func writeDue(now: UInt64) -> UInt64? {
        if exchange(&hasAppends, with: false) { pauseTime = now + options.tailPauseNanoseconds }
        if retryTime != nil || waiting.isEmpty { return retryTime }
        let isShort = memory.usedByteCount > memory.limitByteCount / 8 * 7
        while disk.tailWriteCount < Self.writeLimit, let (log, dueTime) = waiting.first {
            guard isShort || now >= min(dueTime, pauseTime) else { return min(dueTime, pauseTime) }
            _ = waiting.removeFirst()
            log.isTailScheduled = false
            log.durability?.writeTailInBackground()
        }
        return nil
    }
}
