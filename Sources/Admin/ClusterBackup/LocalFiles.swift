internal import ClusterTools
import RecordFormat
import SystemIO

/// A backup in a folder of the file system, which only its owner can read.
final class LocalFiles: BackupFiles {
    private let path: String
    private let files = PosixFileSystem()
    /// Keeps other runs of `dmq backup` out. Nil for reading.
    private let lock: (any DirectoryLock)?
    /// Asks them to remove no records. Nil for writing.
    private let readerLock: SharedLock?
    private let warn: (String) -> Void
    private var hasWarnedOfAccess = false

    private var recordsDirectory: String { path + "/records" }

    let freesBeginnings = false
    let version: Int64 = 2
    let remedyForKeptVersions: String? = nil

    /// Opens a folder for `dmq backup`, and creates it if it is missing.
    /// - Throws: if another command uses the folder, or if it contains something else.
    init(writing path: String, warn: @escaping (String) -> Void) throws {
        self.warn = warn
        self.path = path
        try files.createDirectory(path)
        let names = try files.contents(ofDirectory: path).map(\.name)
        // A run writes content.json before any record. A new backup would overwrite and remove these.
        if !names.contains("content.json"), names.contains("records"),
            try !files.contents(ofDirectory: path + "/records").isEmpty
        {
            throw BackupFolder.missingContent(in: path)
        }
        if !names.contains("content.json"),
            names.contains(where: { $0 != "lock" && $0 != "records" && $0 != "content.json.new" })
        {
            throw CommandFailure("\(path) has other files; choose an empty folder for a new backup")
        }
        lock = try Self.lock(path)
        readerLock = nil
        // The top of a mounted volume may belong to another user. Everything in it is private all the same.
        try? files.makePrivate(path)
        try files.createDirectory(recordsDirectory)
        for part in [recordsDirectory, path + "/lock"] { makePrivate(part) }
    }

    /// Opens a backup for reading, which needs no permission to write, and keeps no other command out.
    init(reading path: String, warn: @escaping (String) -> Void) throws {
        self.warn = warn
        self.path = path
        let names = [BackupFolder.contentName, BackupFolder.copyName]
        guard try names.contains(where: { try PosixFileSystem().attributes(of: "\(path)/\($0)") != nil })
        else {
            throw CommandFailure("there is no backup in \(path)")
        }
        lock = nil
        // Without it, a run can remove a file before it is opened, but cannot change what is read.
        readerLock = try? SharedLock(path + "/records")
    }

    private static func lock(_ path: String) throws -> any DirectoryLock {
        do throws(IOError) {
            return try PosixFileSystem().lock(path + "/lock")
        } catch {
            if error.errno == .busy { throw CommandFailure("another command uses the backup in \(path)") }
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

    func names(prefix: String) throws -> [String] {
        try files.contents(ofDirectory: path).map(\.name).filter { $0.hasPrefix(prefix) }
    }

    func read(_ name: String, maximumByteCount: Int) throws -> [UInt8]? {
        let file = "\(path)/\(name)"
        guard let byteCount = try files.attributes(of: file)?.byteCount else { return nil }
        if byteCount > maximumByteCount {
            throw BackupDamage("\(file) is damaged: it has \(byteCount) bytes")
        }
        return try WholeFile.read(file, maximumByteCount: maximumByteCount)
    }

    func write(_ bytes: [UInt8], to name: String) throws {
        let draft = path + "/content.json.new"
        let file = try files.open(draft, .createOrOpen)
        makePrivate(draft)
        try file.truncate(to: 0)
        try file.write([BufferSlice(IOBuffer(copying: bytes), 0..<bytes.count)], at: 0)
        try file.sync(.full)
        try files.rename(draft, to: "\(path)/\(name)")
        try files.syncDirectory(path)
    }

    func remove(_ name: String) throws {
        try files.remove("\(path)/\(name)")
        try files.syncDirectory(path)
    }

    // MARK: Records

    func recordNames(in directory: String) throws -> [String] {
        let place = "\(path)/\(directory)"
        if try files.attributes(of: place) == nil { return [] }
        return try files.contents(ofDirectory: place).map(\.name).filter { $0.hasSuffix(".log") }
    }

    func reader(of records: RecordFile) throws -> any RecordReader {
        let (name, valid) = ("\(path)/\(records.name)", records.valid)
        guard let found = try files.attributes(of: name) else {
            return FileReader(file: nil, missing: [MissingBytes(positions: valid, reason: "it is missing")])
        }
        if found.kind == .directory {
            throw CommandFailure("\(path) is a copy of a backup in a bucket; upload it to a bucket again")
        }
        let file = try files.open(name, .read)
        file.advise(.sequential, valid)
        if found.byteCount >= valid.upperBound { return FileReader(file: file, missing: []) }
        let reason = "it has \(found.byteCount) bytes instead of \(valid.upperBound)"
        return FileReader(
            file: file, missing: [MissingBytes(positions: found.byteCount..<valid.upperBound, reason: reason)]
        )
    }

    func writer(of records: RecordFile, revision: Int64) throws -> any RecordWriter {
        let directory = BackupFolder.split("\(path)/\(records.name)").parent
        let parent = BackupFolder.split(directory).parent
        if try files.attributes(of: directory) == nil {
            try files.createDirectory(directory)
            for part in [parent, directory] { makePrivate(part) }
            for part in [path, recordsDirectory, parent] { try files.syncDirectory(part) }
        }
        let file = try files.open("\(path)/\(records.name)", .createOrOpen)
        let (found, end) = (try file.byteCount(), records.valid.upperBound)
        if found < end {
            throw BackupDamage("\(file.path) is damaged: it has \(found) bytes instead of \(end)")
        }
        makePrivate(file.path)
        if found > end { try file.truncate(to: end) }
        try files.syncDirectory(directory)
        return FileWriter(file, end: end)
    }

    /// Also makes the other files private, which release ac8e421 did not.
    func removeRecords(except kept: [RecordFile]) throws {
        for name in try names(prefix: "") where name.hasSuffix(".json") { makePrivate("\(path)/\(name)") }
        // A reader that comes later gets the present content, which needs none of these files.
        if SharedLock.isHeld(recordsDirectory) {
            return warn("another command reads \(path), so a later run removes the files that are not needed")
        }
        let used = Set(kept.map { "\(path)/\($0.name)" })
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

private struct FileReader: RecordReader {
    let file: (any File)?
    let missing: [MissingBytes]

    func read(into buffer: IOBuffer, at position: Int64) throws -> Int {
        guard let file else { return 0 }
        do throws(IOError) {
            return try file.read(into: buffer, 0..<buffer.byteCount, at: position)
        } catch {
            // A bad sector.
            if error.errno == .inputOutput { throw BackupDamage("\(error)") }
            throw error
        }
    }
}

private final class FileWriter: RecordWriter {
    private let file: any File
    private var end: Int64

    init(_ file: any File, end: Int64) {
        self.file = file
        self.end = end
    }

    func append(_ batches: [BufferSlice]) throws {
        try file.write(batches, at: end)
        for batch in batches { end += Int64(batch.byteCount) }
    }

    func sync() throws { try file.sync(.full) }
}
