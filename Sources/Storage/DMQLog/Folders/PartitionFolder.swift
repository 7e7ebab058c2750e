internal import LogStorage
internal import SystemIO

/// Which records of transactions a read returns.
public enum ReadIsolation: Sendable, Hashable, CaseIterable {
    /// As Kafka's `read_committed`: no aborted records, and none from the first record of an open transaction
    /// on that the read meets.
    case committed
    /// As Kafka's `read_uncommitted`: all records.
    case uncommitted
}

/// The folder of a partition of a stopped Kafka or dmq broker, for reading.
///
/// ```swift
/// let folder = try await PartitionFolder(path: "/var/lib/kafka/orders-0")
/// for try await record in folder.read() { print(record.offset) }
/// ```
///
/// It changes no file and takes no lock, so it works on a read-only mount. It has a thread of its own for the
/// disk, which ends when the folder and its reads are released.
public final class PartitionFolder: Sendable {
    /// The folder, as it was given.
    public let path: String

    private let thread: JobThread
    private let contents: FolderContents

    /// Opens a folder that is named `<topic>-<partition>`, and reads the checkpoints in the folder above.
    /// - Throws: ``DurableLogError/inUse(path:)`` if its broker is running, and
    ///   ``DurableLogError/needsRecovery(path:reason:)`` if a crash has left its segments incomplete.
    public convenience init(path: String) async throws(DurableLogError) {
        try await self.init(path: path, LogPlatform.system.fileSystem)
    }

    init(path: String, _ fileSystem: any FileSystem) async throws(DurableLogError) {
        let absolutePath = try LogFolder.absolute(path)
        await ReleasedLogs.wait(for: LogLayout.parent(of: absolutePath))
        let thread = try JobThread(name: "dmq-folder")
        contents = try await thread.perform { try FolderContents(absolutePath, fileSystem) }
        (self.path, self.thread) = (path, thread)
    }

    /// The log start offset. Earlier records count as deleted, even if a segment still has them.
    public var startOffset: Int64 { contents.startOffset.rawValue }

    /// The records from `start` to the end of the partition's files, without transaction markers.
    ///
    /// No index is used: a read from an offset begins at its segment, and a read from a time at the first
    /// segment. The sequence throws ``DurableLogError/inUse(path:)`` if the broker starts meanwhile.
    public func read(from start: ReadStart = .first, isolation: ReadIsolation = .committed) -> LogRecords {
        LogRecords(FolderCursor(self, FolderRead(contents, from: start, isolation)), from: start)
    }

    /// Runs `work` on the folder's thread.
    func perform<Value: Sendable>(_ work: @escaping @Sendable () throws -> Value)
        async throws(DurableLogError)
        -> Value
    {
        try await thread.perform(work)
    }
}
