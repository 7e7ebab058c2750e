internal import Base
public import RecordFormat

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

extension PartitionLog {
    /// The log start offset that a follower tells its leader, which then responds to DeleteRecords.
    public var confirmedLogStartOffset: Offset { checkpointed.confirmed(logStart: logStartOffset) }

    /// Advances the log start offset, and writes it as file work. It does nothing during an earlier write.
    /// The observer hears of the write's end.
    public func advanceLogStartDurably(to offset: Offset) throws(LogError) {
        let before = logStartOffset
        guard offset > before, !checkpointed.isWritingLogStart else { return }
        try advanceLogStart(to: offset)
        try writeLogStart(after: before)
    }

    /// Repeats the write of `advanceLogStartDurably` if it has failed. On a full disk the trimmed segments
    /// are deleted without it, which makes room.
    public func retryLogStartWrite() throws(LogError) {
        guard checkpointed.hasFailedLogStartWrite, !isLeavingLane else { return }
        try checkUsable()
        try writeLogStart(after: confirmedLogStartOffset)
        observer?.logAdvanced(self)
    }

    private func writeLogStart(after before: Offset) throws(LogError) {
        // The controller stores where a tiered partition starts.
        guard !isTiered, let write = recoveryPointKeeper?.noteLogStart(of: self) else {
            return checkpointed.endLogStartWrite(isStored: true)
        }
        checkpointed.beginLogStartWrite(from: before)
        try startFileWork("log start offset", { _ in try write.write() }) { [self] error in
            checkpointed.endLogStartWrite(isStored: error == nil)
            afterFileWork { [self] in if !isClosed { observer?.logAdvanced(self) } }
        }
    }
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
