internal import Base
internal import SystemIO

/// The disk and the clock of a log. Tests replace them with simulated ones.
struct LogPlatform: Sendable {
    let fileSystem: any FileSystem
    let clock: any TimeSource
    /// Is called on the log's thread, which owns the queue.
    let makeQueue: @Sendable () throws -> any AppendQueue

    static let system = LogPlatform(fileSystem: PosixFileSystem(), clock: SystemClock()) {
        try AppendQueues.make(.auto, log: .silent)
    }
}
