internal import Base
internal import SystemIO

/// Work on files that runs once, on the first thread that asks for it. Any other waits for the result.
///
/// So a thread that cannot go on without the work need not know whether another has begun it.
final class OnceJob: DiskJob, @unchecked Sendable {
    // @unchecked: the variables are used under `lock`. The thread that makes the job leaves the objects that
    // the work uses alone until the job has ended.
    private enum Work {
        case closure(() throws(LogError) -> Void)
        /// Growing logs have steps all the time, and closures for them would allocate.
        case step(any LogStep, LogDirectory)
    }

    private let lock = HandLock()
    private var work: Work?
    private var failure: LogError?

    init(_ body: @escaping () throws(LogError) -> Void) { work = .closure(body) }

    /// A job whose error counts as a failed write in `directory`. It does nothing there after a failure.
    convenience init(in directory: LogDirectory, _ body: @escaping () throws -> Void) {
        self.init { () throws(LogError) in try Self.write(in: directory, body) }
    }

    /// Such a job that performs a step.
    init(in directory: LogDirectory, step: any LogStep) { work = .step(step, directory) }

    private static func write(in directory: LogDirectory, _ body: () throws -> Void) throws(LogError) {
        try directory.checkOnline()
        try directory.writing(body)
    }

    func perform() { _ = finish() }

    /// Does the work, or waits for the thread that has begun it.
    /// - Returns: its error.
    func finish() -> LogError? {
        lock.acquire()
        defer { lock.release() }
        do throws(LogError) {
            switch work.take() {
            case .closure(let body): try body()
            case .step(let step, let directory): try Self.write(in: directory) { try step.perform() }
            case nil: break
            }
        } catch {
            failure = error
        }
        return failure
    }

    /// Keeps the work from beginning.
    /// - Returns: whether it has run already.
    func cancel() -> Bool {
        lock.acquire()
        defer { lock.release() }
        return work.take() == nil
    }
}
