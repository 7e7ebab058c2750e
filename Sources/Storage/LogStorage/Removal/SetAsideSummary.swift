internal import Base
public import RecordFormat
internal import SystemIO
internal import TextFormats

/// `set-aside.properties`: what a set-aside folder has. If the file is lost, it is derived again.
public struct SetAsideSummary: Sendable, Equatable {
    /// Cleared when the records turn out to be in the log again.
    public internal(set) var isLoss: Bool
    /// From the first to the last intact batch; empty if there is none.
    public private(set) var offsets = Offset.zero..<Offset.zero
    /// The intact records, without transaction markers; -1 after some of them have been removed, and for the
    /// file of a journal, whose usable entries have folders of their own.
    public internal(set) var recordCount: Int64 = 0
    public private(set) var newestTimestamp = Timestamp.none
    /// The checksum of the last intact batch.
    private var lastChecksum: UInt32 = 0
    /// The topics that have entries in a journal.
    public private(set) var topicIDs: [TopicID] = []

    /// Enough for a journal with 100,000 topics.
    private static let maximumByteCount = 4 << 20

    /// Reads all records of a folder.
    /// - Parameter goesOn: is called between reads; false cancels the work.
    init(of folder: StrayFolder, _ fileSystem: any FileSystem, goesOn: () -> Bool) throws(IOError) {
        isLoss = folder.isLoss
        var cursor: StrayCursor? = StrayCursor()
        while let start = cursor {
            guard goesOn() else { throw IOError(.read, folder.path, .canceled) }
            cursor = try start.readBatches(of: folder, fileSystem) { header, _ in noteBatch(header) }
        }
        for (name, _) in folder.recordFiles where LogLayout.isJournal(name) {
            recordCount = -1
            let file = try fileSystem.open(LogLayout.path(folder.path, name), .read)
            guard let contents = try? JournalContents(reading: file, keepsBytes: false) else { continue }
            var ids: Set<TopicID> = []
            for frame in contents.frames {
                ids.formUnion(((try? contents.entries(of: frame)) ?? []).map(\.topicID))
            }
            topicIDs = ids.sorted { $0.rawValue < $1.rawValue }
        }
    }

    private mutating func noteBatch(_ header: RecordBatchHeader) {
        let start = offsets.isEmpty ? header.baseOffset : min(offsets.lowerBound, header.baseOffset)
        offsets = start..<max(offsets.upperBound, header.nextOffset)
        if !header.attributes.isControl { recordCount += Int64(header.recordCount) }
        newestTimestamp = max(newestTimestamp, header.maxTimestamp)
        lastChecksum = header.crc
    }

    /// Whether a replica has these records again. Logs that have the same batch at an offset are equal up to
    /// there, unless they have holes.
    public func isCommitted(in log: PartitionLog, _ access: DiskAccess) throws(LogError) -> Bool {
        let last: Offset = offsets.upperBound - 1
        guard log.logStartOffset <= last, last < log.highWatermark, !log.repairs.lacksRecords,
            let slice = try log.read(from: last, maximumByteCount: 1, limit: .logEnd, access: access).slice
        else { return false }
        let batch = try LogMove.bytes(of: slice)
        return (try? RecordBatchHeader(parsing: batch.bytes))?.crc == lastChecksum
    }

    /// Nil if the file is missing or malformed.
    init?(readingIn folder: String, _ fileSystem: any FileSystem) {
        let path = LogLayout.path(folder, LogLayout.setAsideSummary)
        guard let bytes = try? AtomicFile.read(path, maximumByteCount: Self.maximumByteCount, fileSystem),
            let stored = try? JavaProperties(parsing: bytes), let isLoss = Bool(stored["loss"] ?? ""),
            let start = Int64(stored["start.offset"] ?? ""), let end = Int64(stored["end.offset"] ?? ""),
            0 <= start, start <= end, let count = Int64(stored["records"] ?? ""),
            let newest = Int64(stored["newest.timestamp"] ?? ""),
            let checksum = UInt32(stored["last.crc"] ?? "")
        else { return nil }
        (self.isLoss, offsets, recordCount) = (isLoss, Offset(start)..<Offset(end), count)
        (newestTimestamp, lastChecksum) = (Timestamp(newest), checksum)
        topicIDs = (stored["topic.ids"] ?? "").split(separator: ",").compactMap {
            UniqueID(base64: Array($0.utf8)[...]).map { TopicID($0) }
        }
    }

    /// The file and the names in its folder are durable on return.
    func write(in folder: StrayFolder, _ fileSystem: any FileSystem) throws(StateFileError) {
        var stored = JavaProperties()
        stored["reason"] = folder.reason?.name
        stored["loss"] = "\(isLoss)"
        stored["start.offset"] = "\(offsets.lowerBound.rawValue)"
        stored["end.offset"] = "\(offsets.upperBound.rawValue)"
        stored["records"] = "\(recordCount)"
        stored["newest.timestamp"] = "\(newestTimestamp.rawValue)"
        stored["last.crc"] = "\(lastChecksum)"
        if !topicIDs.isEmpty { stored["topic.ids"] = topicIDs.map { "\($0)" }.joined(separator: ",") }
        try AtomicFile.replace(
            LogLayout.path(folder.path, LogLayout.setAsideSummary), with: stored.encoded(), fileSystem)
    }
}
