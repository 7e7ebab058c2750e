internal import Base
internal import SystemIO

/// Work on a log's files that the append queue gives to a thread of the disk.
///
/// It runs once. A lane that cannot go on without it calls `finish` instead of polling the queue: a visitor
/// may not poll, and completions could append to a log in the middle of its roll.
final class OffloadedJob: DiskJob, @unchecked Sendable {
    // @unchecked: the variables are used under `lock`. The lane leaves the objects that `body` uses alone
    // until `finish` has returned.
    private let lock = ContendedLock()
    private var body: (() throws(IOError) -> Void)?
    private var failure: IOError?

    init(_ body: @escaping () throws(IOError) -> Void) { self.body = body }

    func perform() { _ = finish() }

    /// Does the work, or waits for the thread that has begun it.
    /// - Returns: its error.
    func finish() -> IOError? {
        lock.acquire()
        defer { lock.release() }
        if let body = body.take() { do { try body() } catch { failure = error } }
        return failure
    }
}
