internal import Base
internal import SystemIO

/// Work on files that runs once, on the first thread that asks for it. Any other waits for the result.
///
/// So a thread that cannot go on without the work need not know whether another has begun it.
final class OnceJob: DiskJob, @unchecked Sendable {
    // @unchecked: the variables are used under `lock`. The thread that makes the job leaves the objects that
    // `body` uses alone until the job has ended.
    private let lock = ContendedLock()
    private var body: (() throws(LogError) -> Void)?
    private var failure: LogError?

    init(_ body: @escaping () throws(LogError) -> Void) { self.body = body }

    /// A job whose error counts as a failed write in `directory`. It does nothing there after a failure.
    convenience init(in directory: LogDirectory, _ body: @escaping () throws -> Void) {
        self.init { () throws(LogError) in
            try directory.checkOnline()
            try directory.writing(body)
        }
    }

    func perform() { _ = finish() }

    /// Does the work, or waits for the thread that has begun it.
    /// - Returns: its error.
    func finish() -> LogError? {
        lock.acquire()
        defer { lock.release() }
        if let body = body.take() { do { try body() } catch { failure = error } }
        return failure
    }

    /// Keeps the work from beginning.
    /// - Returns: whether it has run already.
    func cancel() -> Bool { lock.withLock { body.take() == nil } }
}
