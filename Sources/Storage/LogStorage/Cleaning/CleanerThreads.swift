public import Base
internal import RecordFormat
public import SystemIO

/// A `LogCleaner` together with the background threads that run its compactions.
///
/// Each lane (a thread that owns logs) passes `cleaner` to `LogManager.compact`. Call `stop` before releasing
/// the last reference.
public final class CleanerThreads: Sendable {
    public let cleaner: LogCleaner
    private let workers: WorkerThreads
    private let pause: Pause

    /// - Parameters:
    ///   - secret: generates the random 128-bit key with which record keys are hashed.
    ///   - hasOutcome: called on a cleaner thread when a compaction step has finished. It must wake the given
    ///     lane (thread), which then calls `LogManager.compact`.
    public init(
        configuration: CleanerConfiguration = CleanerConfiguration(), timeSource: any TimeSource,
        logger: Logger = .silent,
        secret: @escaping @Sendable () -> (UInt64, UInt64) = SystemRandom.identifier,
        hasOutcome: @escaping @Sendable (_ lane: Int) -> Void
    ) {
        let workers = WorkerThreads(limit: configuration.threadCount, name: "dmq-cleaner", givesWay: true)
        let pause = Pause()
        let logger = logger.named("cleaner")
        cleaner = LogCleaner(
            configuration: configuration,
            throttle: DiskThrottle(
                bytesPerSecond: configuration.bytesPerSecond, timeSource: timeSource,
                wait: { pause.wait(nanoseconds: $0) }),
            timeSource: timeSource, logger: logger, secret: secret,
            hasWork: { cleaner in
                do throws(IOError) {
                    // The result is ignored, because `submit` only rejects jobs at shutdown. Each job runs
                    // just one compaction step, so that several logs can share the threads.
                    _ = try workers.submit { cleaner.runNext() }
                } catch {
                    logger.log(.error, "compaction thread cannot be started", [LogField("reason", error)])
                }
            }, hasOutcome: hasOutcome)
        self.workers = workers
        self.pause = pause
    }

    /// The number of compaction rounds that can run concurrently.
    public var threadCount: Int { workers.threadLimit }

    /// Applies new settings, including the thread count; see `LogCleaner.reconfigure`.
    public func reconfigure(_ configuration: CleanerConfiguration) {
        guard configuration != cleaner.configuration else { return }
        workers.setThreadLimit(configuration.threadCount)
        cleaner.reconfigure(configuration)
    }

    /// Stops all compaction and waits until the cleaner threads have finished.
    public func stop() {
        cleaner.stop()
        pause.end()
        workers.finish()
    }
}
