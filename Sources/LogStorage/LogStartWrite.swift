internal import Base
internal import RecordFormat

/// A log start offset that is to be durable before a response is sent (DeleteRecords): otherwise the deleted
/// records are back after a crash.
///
/// | step | where |
/// | --- | --- |
/// | `LogManager.noteLogStart` | on the log's lane, after `PartitionLog.advanceLogStart` |
/// | `write` | on another thread, as it waits for the disk |
/// | the response | on the lane of its connection |
public struct LogStartWrite: Sendable {
    /// The log directory that `write` waits for.
    public let directoryPath: String
    private let checkpoints: DirectoryCheckpoints
    private let number: Int

    fileprivate init(_ checkpoints: DirectoryCheckpoints, _ number: Int, in directoryPath: String) {
        self.directoryPath = directoryPath
        self.checkpoints = checkpoints
        self.number = number
    }

    /// On return the log start offset is on stable storage. Writes that wait for the same log directory share
    /// one file.
    public func write() throws(LogError) { try checkpoints.writeLogStarts(upTo: number) }
}

extension LogManager {
    /// Notes where a log starts now, to be made durable by `LogStartWrite.write`. Waits for nothing.
    /// - Returns: nil when it is durable already.
    public func noteLogStart(of log: PartitionLog) -> LogStartWrite? {
        guard log.logStartOffset > log.checkpointedLogStartOffset, let checkpoints = checkpoints(of: log)
        else { return nil }
        log.notedLogStartOffset = max(log.notedLogStartOffset, log.logStartOffset)
        return LogStartWrite(
            checkpoints, checkpoints.noteLogStart(of: log.partition, at: log.logStartOffset),
            in: log.directory.path)
    }
}
