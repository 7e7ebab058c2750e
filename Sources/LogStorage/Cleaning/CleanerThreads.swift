public import Base
internal import RecordFormat
public import SystemIO

/// A `LogCleaner` with threads of its own.
///
/// Lanes call `LogManager.compact(with: threads.cleaner, lane:)`. Call `stop` before releasing the last
/// reference.
public final class CleanerThreads: Sendable {
    public let cleaner: LogCleaner
    private let workers: WorkerThreads
    private let pause: Pause

    /// - Parameters:
    ///   - secret: generates 128 random bits that key the hash of record keys.
    ///   - hasOutcome: wakes the lane to call `compact`; called on a thread of the cleaner.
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
                    // `submit` only rejects jobs at shutdown. Each job runs one step, so that rounds take
                    // turns.
                    _ = try workers.submit { cleaner.runNext() }
                } catch {
                    logger.log(.error, "no thread for compaction", [LogField("reason", error)])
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
