internal import ClusterTools
import RecordFormat
import SystemIO
internal import TextFormats

/// The folder of a backup:
///
/// ```
/// content.json                        two lines of JSON: version and checksum, then BackupContent
/// earlier-TIME.json                   the same, for topics as they were before the cluster lost records
/// records/TOPIC/ID/PARTITION.log      the record batches of a partition, one after the other
/// records/TOPIC/ID/PARTITION.N.log    the same, after the partition was copied again N times
/// restore-CLUSTER.json                the producer ID with which release ac8e421 restored it to a cluster
/// lock                                held by the command that uses the folder
/// ```
///
/// `content.json` is replaced atomically after the records that it refers to are synced, so that the next run
/// continues there after an interruption. Bytes that a content file refers to never change.
final class BackupFolder {
    let path: String
    /// The content file that the command was given.
    private let contentPath: String
    private let files = PosixFileSystem()
    private let lock: (any DirectoryLock)?
    private let warn: (String) -> Void
    private var hasWarnedOfAccess = false

    private var recordsDirectory: String { path + "/records" }

    /// A content file that is larger is not read. A partition takes about 80 bytes.
    private static let maximumContentByteCount: Int64 = 1 << 30
    /// The same for `restore-CLUSTER.json`, which has one number.
    private static let maximumRestoreFileByteCount = 1 << 20

    /// Opens a folder for `dmq backup`, and creates it if it is missing.
    /// - Throws: if another command uses the folder, or if it contains something else.
    init(writing path: String, warn: @escaping (String) -> Void) throws {
        self.warn = warn
        self.path = path
        contentPath = path + "/content.json"
        try files.createDirectory(path)
        let names = try files.contents(ofDirectory: path).map(\.name)
        if !names.contains("content.json"),
            names.contains(where: { $0 != "lock" && $0 != "records" && $0 != "content.json.new" })
        {
            throw CommandFailure("\(path) has other files; choose an empty folder for a new backup")
        }
        lock = try Self.lock(path, isOptional: false)
        // The top of a mounted volume may belong to another user. Everything in it is private all the same.
        try? files.makePrivate(path)
        try files.createDirectory(recordsDirectory)
        for part in [recordsDirectory, path + "/lock"] { makePrivate(part) }
    }

    /// Opens a backup for reading, which needs no permission to write.
    /// - Parameter path: its folder, or a content file in it.
    /// - Throws: if another command uses the folder.
    init(reading path: String, warn: @escaping (String) -> Void) throws {
        self.warn = warn
        if try files.attributes(of: path)?.kind == .regular {
            self.path = path.lastIndex(of: "/").map { String(path[..<$0]) } ?? "."
            contentPath = path
        } else {
            self.path = path
            contentPath = path + "/content.json"
        }
        let isThere = try files.attributes(of: contentPath) != nil
        guard isThere, try files.attributes(of: self.path + "/content.json") != nil else {
            throw CommandFailure("there is no backup in \(self.path)")
        }
        lock = try Self.lock(self.path, isOptional: true)
    }

    /// - Parameter isOptional: returns nil if the folder is read-only. A backup that runs at the same time
    ///   can then remove a file before it is opened, which is an error, but it cannot change what is read.
    private static func lock(_ path: String, isOptional: Bool) throws -> (any DirectoryLock)? {
        do throws(IOError) {
            return try PosixFileSystem().lock(path + "/lock")
        } catch {
            if error.errno == .busy { throw CommandFailure("another command uses the backup in \(path)") }
            let refusals: [Errno] = [.accessDenied, .readOnlyFileSystem, .notPermitted]
            if isOptional && refusals.contains(error.errno) { return nil }
            throw error
        }
    }

    /// Records, permissions and settings are as confidential as in the cluster. Some file systems have no
    /// modes.
    private func makePrivate(_ part: String) {
        do throws(IOError) {
            try files.makePrivate(part)
        } catch {
            if !hasWarnedOfAccess { warn("other users may be able to read the backup: \(error)") }
            hasWarnedOfAccess = true
        }
    }

    // MARK: Content

    /// Reads the content file; nil if there is none yet.
    func read() throws -> BackupContent? { try read(contentPath) }

    private func read(_ contentPath: String) throws -> BackupContent? {
        guard try files.attributes(of: contentPath) != nil else { return nil }
        let file = try files.open(contentPath, .read)
        let byteCount = try file.byteCount()
        guard byteCount <= Self.maximumContentByteCount else {
            throw CommandFailure("\(contentPath) is damaged: it has \(byteCount) bytes")
        }
        let buffer = IOBuffer(byteCount: max(Int(byteCount), 1))
        let count = try file.read(into: buffer, 0..<Int(byteCount), at: 0)
        let lines = [UInt8](copying: buffer.bytes(0..<count))
            .split(separator: UInt8(ascii: "\n"), maxSplits: 1, omittingEmptySubsequences: false)
        guard lines.count == 2, let head = JSONValue(parsing: Array(lines[0])),
            let version = head["version"]?.integer, let checksum = head["crc32c"]?.integer
        else { throw CommandFailure("\(contentPath) is damaged, or not of a backup") }
        guard version <= BackupContent.newestVersion else {
            throw CommandFailure(
                "the backup in \(path) has version \(version), but this dmq reads versions up to "
                    + "\(BackupContent.newestVersion); use a newer one")
        }
        let body = Array(lines[1])
        guard Int64(CRC32C.checksum(body.span.bytes)) == checksum, let json = JSONValue(parsing: body),
            let content = BackupContent(json)
        else { throw CommandFailure("\(contentPath) is damaged: its checksum or its fields are wrong") }
        return content
    }

    /// Replaces `content.json`. On return the new one is on stable storage.
    func write(_ content: BackupContent) throws { try write(content, to: contentPath) }

    /// Keeps topics that `content.json` is about to lose.
    /// - Returns: the path of the file, which `dmq restore` takes in the place of the folder.
    func writeEarlier(_ content: BackupContent, time: Int64) throws -> String {
        let file = "\(path)/earlier-\(time).json"
        try write(content, to: file)
        return file
    }

    private func write(_ content: BackupContent, to target: String) throws {
        var body = JSONText()
        content.write(to: &body)
        var head = JSONText()
        head.object { json in
            json.field("format", "dmq-backup")
            json.field("version", content.version)
            json.field("crc32c", CRC32C.checksum(body.bytes.span.bytes))
        }
        let bytes = head.bytes + [UInt8(ascii: "\n")] + body.bytes
        let draft = contentPath + ".new"
        let file = try files.open(draft, .createOrOpen)
        makePrivate(draft)
        try file.truncate(to: 0)
        try file.write([BufferSlice(IOBuffer(copying: bytes), 0..<bytes.count)], at: 0)
        try file.sync(.full)
        try files.rename(draft, to: target)
        try files.syncDirectory(path)
    }

    // MARK: Restoring

    /// The producer ID with which release ac8e421 began to restore the backup to a cluster.
    func producerID(cluster: String) throws -> ProducerID? {
        let path = "\(self.path)/restore-\(cluster).json"
        if try files.attributes(of: path) == nil { return nil }
        let bytes = try WholeFile.read(path, maximumByteCount: Self.maximumRestoreFileByteCount)
        guard let id = JSONValue(parsing: bytes)?["producerID"]?.integer, id >= 0 else {
            throw CommandFailure("\(path) is damaged; delete it")
        }
        return ProducerID(id)
    }

    // MARK: Records

    /// The file of a partition. It may not exist.
    private func recordsPath(_ topic: BackupContent.Topic, _ partition: BackupContent.Partition) -> String {
        let generation = partition.generation > 0 ? ".\(partition.generation)" : ""
        return "\(recordsDirectory)/\(topic.name)/\(topic.id)/\(partition.number)\(generation).log"
    }

    /// Opens the file of a partition for appending, and removes the bytes that `content.json` does not know.
    func openForAppending(_ topic: BackupContent.Topic, _ partition: BackupContent.Partition) throws
        -> any File
    {
        let parent = "\(recordsDirectory)/\(topic.name)"
        let directory = "\(parent)/\(topic.id)"
        if try files.attributes(of: directory) == nil {
            try files.createDirectory(directory)
            for part in [parent, directory] { makePrivate(part) }
            for part in [path, recordsDirectory, parent] { try files.syncDirectory(part) }
        }
        let file = try files.open(recordsPath(topic, partition), .createOrOpen)
        makePrivate(file.path)
        let found = try file.byteCount()
        guard found >= partition.byteCount else {
            throw CommandFailure(
                "\(file.path) has \(found) bytes instead of \(partition.byteCount): the backup is damaged")
        }
        if found > partition.byteCount { try file.truncate(to: partition.byteCount) }
        try files.syncDirectory(directory)
        return file
    }

    /// Opens the batches of a partition; nil if it has none.
    func batches(_ topic: BackupContent.Topic, _ partition: BackupContent.Partition) throws -> BatchFile? {
        if partition.byteCount == 0 { return nil }
        return try BatchFile(
            files.open(recordsPath(topic, partition), .read), byteCount: partition.byteCount)
    }

    /// Removes the files of partitions that no content file refers to, and makes the others private, which
    /// release ac8e421 did not.
    func tidy(_ content: BackupContent) throws {
        var topics = content.topics
        for name in try files.contents(ofDirectory: path).map(\.name) where name.hasSuffix(".json") {
            makePrivate("\(path)/\(name)")
            if name.hasPrefix("earlier-") { topics += try read("\(path)/\(name)")?.topics ?? [] }
        }
        let used = Set(topics.flatMap { topic in topic.partitions.map { recordsPath(topic, $0) } })
        for topic in try files.contents(ofDirectory: recordsDirectory) where topic.kind == .directory {
            let parent = "\(recordsDirectory)/\(topic.name)"
            makePrivate(parent)
            for id in try files.contents(ofDirectory: parent)
            where id.kind == .directory && TopicID(id.name) != nil {
                try tidy("\(parent)/\(id.name)", keeping: used)
            }
        }
    }

    private func tidy(_ directory: String, keeping used: Set<String>) throws {
        makePrivate(directory)
        for name in try files.contents(ofDirectory: directory).map(\.name) where name.hasSuffix(".log") {
            let file = "\(directory)/\(name)"
            if used.contains(file) { makePrivate(file) } else { try files.remove(file) }
        }
        if try files.contents(ofDirectory: directory).isEmpty { try files.removeDirectory(directory) }
    }
}
