internal import Base
internal import RecordFormat

/// A pending write of a log start offset to its checkpoint file. DeleteRecords must wait for this write
/// before it responds, or a crash would bring the deleted records back.
///
/// The thread that owns the log calls `PartitionLog.advanceLogStart`, then `LogManager.noteLogStart`, which
/// returns this value. Another thread calls `write`, because that call waits for the disk.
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
        noteLogStart(of: log, at: log.logStartOffset)
    }

    /// The same for `offset`, to which the log start offset is about to advance.
    func noteLogStart(of log: PartitionLog, at offset: Offset) -> LogStartWrite? {
        guard offset > log.checkpointed.logStartOffset, let checkpoints = checkpoints(of: log) else {
            return nil
        }
        let number = checkpoints.noteLogStart(of: log.partition, at: log.checkpointed.noteLogStart(offset))
        return LogStartWrite(checkpoints, number, in: log.directory.path)
    }
}
