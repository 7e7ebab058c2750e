// `dmq-journal-<number>` with a number of ten digits, in a log directory: the link to a journal of the same
// name on another volume. Numbers are big endian.
//
//   offset  size  field
//   0       20    the header of a journal, with the version 3 and the journal's salt. Earlier releases do not
//                 know that version, and so refuse the directory instead of ignoring the journal.
//   4096    20    a `Mark`: its two sequences, and the CRC-32C of those; zeros until the first one
//   8192    20    a second mark. They are overwritten in turn, so a torn write leaves the other one.
//   12288   4     crc: CRC-32C of the rest
//   12292         the path of the journal, a zero byte, and the path of the log directory
//
// With the suffix `.unused`, the file records that no start needs the journal, which may then be removed.

internal import Base
internal import RecordFormat
internal import SystemIO

/// What a log directory knows of its journal on another volume. The salt tells that journal from all others,
/// and the mark shows whether the two volumes are of the same time.
struct JournalLink {
    let salt: UInt64
    /// Where the journal was created.
    let journalPath: String
    /// Where the log directory was then. A copy of the directory has another path.
    let directoryPath: String
    var mark = Mark()

    /// How far the journal and the segments had come.
    struct Mark: Equatable {
        /// The journal has this frame, or a later one. An older copy of the journal does not.
        var durableSequence: UInt64 = 0
        /// The segments have the entries of all frames before this one; 0 if that is not known. A journal
        /// that has retired further frames belongs to a later state of the log directory.
        var syncedSequence: UInt64 = 0

        /// Why the journal at `path` lacks frames that were durable; nil if it does not.
        func lack(of contents: JournalContents, at path: String) -> String? {
            guard contents.lastSequence < durableSequence else { return nil }
            return "\(path) lacks its latest records, so it is an older copy or is damaged"
        }
    }

    /// What a file with the name of a journal is.
    enum Content {
        case journal
        case link(JournalLink)
        case damagedLink
    }

    static let unusedSuffix = ".unused"
    private static let version: UInt32 = 3
    private static let markPositions = [JournalFormat.blockByteCount, 2 * JournalFormat.blockByteCount]
    private static let pathsPosition = 3 * JournalFormat.blockByteCount
    private static let maximumByteCount = 6 * JournalFormat.blockByteCount
    /// Journals in a log directory are counted from 0, so the name still shows a link that is damaged.
    private static let numbers = 1_000_000_000..<2_000_000_000

    /// The name of a journal and its link. It is random, so that a call which a hanging volume completes late
    /// cannot hit a later journal.
    static func name(salt: UInt64) -> String {
        LogLayout.journalName(numbers.lowerBound + Int(salt % UInt64(numbers.count)))
    }

    static func read(_ path: String, _ fileSystem: any FileSystem) throws(IOError) -> Content {
        guard let number = LogLayout.journalNumber(LogLayout.name(of: path)), numbers.contains(number) else {
            return .journal
        }
        let (file, buffer) = (try fileSystem.open(path, .read), IOBuffer(byteCount: maximumByteCount))
        let byteCount: Int
        do {
            byteCount = try file.read(into: buffer, 0..<maximumByteCount, at: 0)
        } catch  where error.meansUnreadable {
            return .damagedLink
        }
        guard let header = JournalFormat.fileHeader(in: BufferSlice(buffer, 0..<byteCount)) else {
            return .damagedLink
        }
        guard header.version == version else { return .journal }
        let texts = pathsPosition + 4
        guard byteCount > texts,
            buffer.bigEndianUInt32(at: pathsPosition) == CRC32C.checksum(buffer.bytes(texts..<byteCount)),
            case let paths = [UInt8](copying: buffer.bytes(texts..<byteCount)).split(separator: 0),
            paths.count == 2
        else { return .damagedLink }
        var link = JournalLink(
            salt: header.salt, journalPath: String(decoding: paths[0], as: UTF8.self),
            directoryPath: String(decoding: paths[1], as: UTF8.self))
        var isMarkDamaged = false
        for position in markPositions {
            let mark = Mark(
                durableSequence: JournalFormat.number(in: buffer, at: position),
                syncedSequence: JournalFormat.number(in: buffer, at: position + 8))
            let stored = buffer.bigEndianUInt32(at: position + 16)
            if stored != CRC32C.checksum(buffer.bytes(position..<position + 16)) {
                isMarkDamaged = isMarkDamaged || stored != 0 || mark != Mark()
                continue
            }
            link.mark.durableSequence = max(link.mark.durableSequence, mark.durableSequence)
            link.mark.syncedSequence = max(link.mark.syncedSequence, mark.syncedSequence)
        }
        // The damaged mark may have been the later one.
        if isMarkDamaged { link.mark.syncedSequence = 0 }
        return .link(link)
    }

    /// Why the file at `path` cannot be the journal of a link with this salt; nil if it can.
    static func mismatch(of contents: JournalContents, at path: String, salt: UInt64?) -> String? {
        let matches = contents.salt != nil && contents.salt == salt ?? contents.salt
        return matches ? nil : "\(path) is damaged, or is another journal"
    }

    /// The journals that a log directory with these entries has given up.
    static func unusedNames(among entries: [DirectoryEntry]) -> [String] {
        entries.filter { $0.name.hasSuffix(unusedSuffix) }.map {
            String($0.name.dropLast(unusedSuffix.count))
        }
        .filter(LogLayout.isJournal)
    }

    // MARK: Changes, which wait for the disk of the log directory

    private var path: String { LogLayout.path(directoryPath, LogLayout.name(of: journalPath)) }

    /// Creates the link, durably. No crash leaves a part of it under its name.
    /// - Returns: the open file, for `store`.
    func create(_ fileSystem: any FileSystem, _ names: any OpenDirectory) throws(IOError) -> any File {
        let texts = Array(journalPath.utf8) + [0] + directoryPath.utf8
        let buffer = IOBuffer(byteCount: Self.pathsPosition + 4 + texts.count)
        JournalFormat.storeFileHeader(salt: salt, version: Self.version, in: buffer)
        JournalFormat.store(CRC32C.checksum(texts.span.bytes), in: buffer, at: Self.pathsPosition)
        buffer.copy(texts.span.bytes, to: Self.pathsPosition + 4)
        let file = try fileSystem.open(path + Self.unusedSuffix, .createNew)
        try file.write([BufferSlice(buffer)], at: 0)
        try file.sync(.full)
        try fileSystem.rename(file.path, to: path)
        try names.sync()
        return file
    }

    /// Stores a mark durably.
    /// - Parameter count: the number of earlier marks.
    static func store(_ mark: Mark, after count: Int, in file: any File) throws(IOError) {
        let buffer = IOBuffer(byteCount: 20)
        JournalFormat.store(mark.durableSequence, in: buffer, at: 0)
        JournalFormat.store(mark.syncedSequence, in: buffer, at: 8)
        JournalFormat.store(CRC32C.checksum(buffer.bytes(0..<16)), in: buffer, at: 16)
        try file.write([BufferSlice(buffer)], at: Int64(markPositions[count % markPositions.count]))
        try file.sync(.data)
    }

    /// Keeps any start from replaying the journal of the link at `path`. The caller syncs the directory.
    static func markUnused(_ path: String, in directory: LogDirectory) throws(IOError) {
        do {
            try directory.fileSystem.rename(path, to: path + unusedSuffix)
        } catch  where error.errno == .noSuchFile || error.meansNoRoom {
            try RecordRemoval(.otherCopy, from: path, in: directory).removeFile(path)
        }
    }

    /// Removes a journal that no start needs, and then the record of that.
    static func discard(_ journalPath: String, of directory: LogDirectory) throws(IOError) {
        try RecordRemoval(.otherCopy, from: journalPath, in: directory).removeFile(journalPath)
        try directory.fileSystem.syncDirectory(LogLayout.parent(of: journalPath))
        try forget(LogLayout.name(of: journalPath), in: directory)
    }

    /// Removes the record that the journal `name` is unused.
    static func forget(_ name: String, in directory: LogDirectory) throws(IOError) {
        try SegmentSwap.removeIfPresent(
            LogLayout.path(directory.path, name + unusedSuffix), directory.fileSystem)
    }
}
