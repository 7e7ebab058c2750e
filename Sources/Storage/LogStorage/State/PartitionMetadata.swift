// `partition.metadata`: which topic a directory belongs to (KIP-516). ASCII text of two lines, the second one
// not ended:
//
//   line  content
//   1     version: 0
//   2     topic_id: <22 characters of base64url>
//
// It has no checksum, and is replaced as a whole. If lost, it is rewritten once the topic ID is known; until
// then the directory could be mistaken for that of an older topic of the same name.

internal import Base
public import RecordFormat
public import SystemIO

/// The content of `partition.metadata`: the ID of the topic that a partition directory belongs to.
public struct PartitionMetadata: Hashable, Sendable {
    /// The largest file that is read. A valid one has 43 bytes.
    public static let maximumByteCount = 4096
    static let versionKey = "version: "
    static let topicIDKey = "topic_id: "
    private static let remedy =
        "restore the file, or remove it if the directory is surely that of the present topic"

    /// The topic's ID; never `TopicID.none`.
    public let topicID: TopicID

    public init(topicID: TopicID) { self.topicID = topicID }

    /// Reads `partition.metadata`. Nil if the file is missing, empty or all zeros, as a power failure after
    /// `writeUnsynced` may leave it.
    public static func read(
        _ path: String, _ fileSystem: any FileSystem
    ) throws(StateFileError) -> PartitionMetadata? {
        let found = try AtomicFile.read(path, maximumByteCount: maximumByteCount, fileSystem)
        guard let bytes = found, bytes.contains(where: { $0 != 0 }) else { return nil }
        return try PartitionMetadata(parsing: bytes, path: path)
    }

    /// Reads `partition.metadata` of the log in `directory`. A malformed file gives nil if the log has never
    /// held a record: the file is unsynced until then, so a power failure may leave any bytes.
    static func read(ofLog directory: String, _ fileSystem: any FileSystem) throws -> PartitionMetadata? {
        do {
            return try read(LogLayout.path(directory, LogLayout.partitionMetadata), fileSystem)
        } catch {
            guard case .malformed = error else { throw error }
            let names = try fileSystem.contents(ofDirectory: directory).map(\.name)
            guard try PendingLogCreation.isUnused(directory, names, allowsZeros: true, fileSystem) else {
                throw error
            }
            return nil
        }
    }

    /// Like `read(ofLog:)`, but takes a malformed or unreadable file for damage, and finds an ID in it if it
    /// can.
    static func salvage(ofLog directory: String, _ fileSystem: any FileSystem) throws -> (
        topicID: TopicID?, isDamaged: Bool
    ) {
        do {
            return (try read(ofLog: directory, fileSystem)?.topicID, false)
        } catch let error as StateFileError {
            if case .io(let cause) = error, !cause.meansUnreadable { throw error }
            let path = LogLayout.path(directory, LogLayout.partitionMetadata)
            let bytes = try SmallFile(path, maximumByteCount: maximumByteCount, fileSystem).bytes ?? []
            let text = bytes.dropFirst("\(versionKey)0\n\(topicIDKey)".utf8.count).prefix(22)
            return (UniqueID(base64: text).map { TopicID($0) }, true)
        }
    }

    /// Writes the file without a sync, for a log that has never held a record. The file is written this early
    /// because Kafka, started on this directory, would rename a log without it to `-stray`. A full disk is
    /// ignored.
    func writeUnsynced(to path: String, _ fileSystem: any FileSystem) throws(IOError) {
        do {
            _ = try overwrite(path, fileSystem)
        } catch  where error.errno.meansNoSpace {}
    }

    /// Writes the file in place, for a log that has never held a record.
    /// - Returns: the file, which is not synced.
    func overwrite(_ path: String, _ fileSystem: any FileSystem) throws(IOError) -> any File {
        let bytes = encoded()
        let file = try fileSystem.open(path, .createOrOpen)
        try file.write([BufferSlice(IOBuffer(copying: bytes))], at: 0)
        if try file.byteCount() > bytes.count { try file.truncate(to: Int64(bytes.count)) }
        return file
    }

    /// Replaces the file, atomically. On return it is on stable storage.
    public func write(to path: String, _ fileSystem: any FileSystem) throws(StateFileError) {
        try AtomicFile.replace(path, with: encoded(), fileSystem)
    }

    /// Parses `partition.metadata`.
    /// - Parameter path: the file's path, for error messages.
    public init(parsing bytes: [UInt8], path: String) throws(StateFileError) {
        var lines = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        if lines.count == 3, lines[2].isEmpty { lines.removeLast() }
        guard lines.count == 2 else {
            throw .malformed(path: path, line: nil, reason: "it does not have two lines; \(Self.remedy)")
        }
        guard lines[0].starts(with: Self.versionKey.utf8) else {
            throw .malformed(
                path: path, line: 1, reason: "it does not begin with `version: `; \(Self.remedy)")
        }
        let version = lines[0].dropFirst(Self.versionKey.utf8.count)
        guard decimal(version) == 0 else {
            throw .malformed(
                path: path, line: 1,
                reason: "version \(quotedText(version)) is not known, only 0 is; \(Self.remedy)")
        }
        guard lines[1].starts(with: Self.topicIDKey.utf8) else {
            throw .malformed(
                path: path, line: 2, reason: "it does not begin with `topic_id: `; \(Self.remedy)")
        }
        let text = lines[1].dropFirst(Self.topicIDKey.utf8.count)
        guard let value = UniqueID(base64: text), value != .zero else {
            throw .malformed(
                path: path, line: 2, reason: "\(quotedText(text)) is not the ID of a topic; \(Self.remedy)")
        }
        topicID = TopicID(value)
    }

    /// The content of the file.
    public func encoded() -> [UInt8] { Array("\(Self.versionKey)0\n\(Self.topicIDKey)\(topicID)".utf8) }
}

extension TopicID {
    /// Whether this ID is `other`, or differs from it in one character. Random IDs are never that similar.
    func mayBeDamaged(_ other: TopicID) -> Bool {
        zip("\(self)".utf8, "\(other)".utf8).count { $0 != $1 } <= 1
    }
}
