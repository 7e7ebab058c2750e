/// A pending write of a log start offset to its checkpoint file. DeleteRecords must wait for this write
/// before it responds, or a crash would bring the deleted records back.
///
/// The thread that owns the log calls `PartitionLog.advanceLogStart`, then `LogCheckpoints.noteLogStart`,
/// which returns this value. Another thread calls `write`, because that call waits for the disk.
public struct LogStartWrite: Sendable {
    /// The log directory whose checkpoint file `write` replaces.
    public let directoryPath: String
    private let checkpoints: DirectoryCheckpoints
    private let number: Int

    init(_ checkpoints: DirectoryCheckpoints, _ number: Int, in directoryPath: String) {
        self.directoryPath = directoryPath
        self.checkpoints = checkpoints
        self.number = number
    }

    /// Makes the log start offset durable. Concurrent calls for the same log directory share one file write.
    public func write() throws(LogError) { try checkpoints.writeLogStarts(upTo: number) }
}
