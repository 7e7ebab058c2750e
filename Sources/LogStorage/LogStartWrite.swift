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
    /// The log directory whose checkpoint file `write` replaces.
    public let directoryPath: String
    private let checkpoints: DirectoryCheckpoints
    private let number: Int

    fileprivate init(_ checkpoints: DirectoryCheckpoints, _ number: Int, in directoryPath: String) {
        self.directoryPath = directoryPath
        self.checkpoints = checkpoints
        self.number = number
    }

    /// Makes the log start offset durable. Concurrent calls for the same log directory share one file write.
    public func write() throws(LogError) { try checkpoints.writeLogStarts(upTo: number) }
}

extension LogManager {
    /// Records a log's start offset in memory, for `LogStartWrite.write` to make durable. Does not block.
    /// - Returns: nil if the offset is already durable.
    public func noteLogStart(of log: PartitionLog) -> LogStartWrite? {
        guard log.logStartOffset > log.checkpointedLogStartOffset, let checkpoints = checkpoints(of: log)
        else { return nil }
        log.notedLogStartOffset = max(log.notedLogStartOffset, log.logStartOffset)
        return LogStartWrite(
            checkpoints, checkpoints.noteLogStart(of: log.partition, at: log.logStartOffset),
            in: log.directory.path)
    }
}
