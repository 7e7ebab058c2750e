import Base
internal import ClusterTools
internal import ObjectStore
import RecordFormat
internal import Settings
import SystemIO
internal import TextFormats

/// The folder of a backup, in a file system or in a bucket:
///
/// ```
/// content.json                        two lines of JSON: version and checksum, then BackupContent
/// content-copy.json                   the same bytes, which show that content.json is an older version
/// earlier-TIME.json                   the same, for topics as they were before a loss
/// records/TOPIC/ID/PARTITION.log      the record batches of a partition, one after the other
/// records/TOPIC/ID/PARTITION.N.log    the same, after the partition was copied again N times
/// restore-CLUSTER.json                the producer ID with which release ac8e421 restored it to a cluster
/// lock                                held by the command that writes to the folder
/// ```
///
/// `content.json` is replaced atomically after the records that it refers to are synced, so that the next run
/// continues there after an interruption. Bytes that a content file refers to never change.
final class BackupFolder {
    let path: String
    /// The content file that the command was given.
    private let contentName: String
    private let files: any BackupFiles
    private let warn: (String) -> Void
    /// Counts the versions of `content.json`.
    private var revision: Int64 = 0

    static let contentName = "content.json"
    static let copyName = "content-copy.json"
    private static let earlierPrefix = "earlier-"
    /// A content file that is larger is not read. A partition takes about 80 bytes.
    private static let maximumContentByteCount = 1 << 30
    /// The same for `restore-CLUSTER.json`, which has one number.
    private static let maximumRestoreFileByteCount = 1 << 20

    /// Opens a folder for `dmq backup`, and creates it if it is missing.
    /// - Parameter willLock: see `BackupRun.init`.
    /// - Throws: if another command uses the folder, or if it contains something else.
    init(
        writing location: String, _ settings: SettingValues, warn: @escaping (String) -> Void,
        willLock: (@escaping @Sendable () -> Void) throws -> Void
    ) throws {
        self.warn = warn
        path = Self.path(of: location)
        contentName = Self.contentName
        if ObjectStores.isURL(path) {
            let store = try ObjectStores.open(path, settings)
            try willLock { store.stopWaiting() }
            files = try BucketFiles(writing: store)
        } else {
            try willLock {}
            files = try LocalFiles(writing: path, warn: warn)
        }
    }

    /// Opens a backup for reading, which needs no permission to write.
    /// - Parameter location: its folder, or a content file in it.
    init(reading location: String, _ settings: SettingValues, warn: @escaping (String) -> Void) throws {
        self.warn = warn
        let given = Self.path(of: location)
        let isBucket = ObjectStores.isURL(given)
        let isFile =
            try isBucket
            ? given.hasSuffix(".json") : PosixFileSystem().attributes(of: given)?.kind == .regular
        path = isFile ? Self.split(given).parent : given
        contentName = isFile ? Self.split(given).name : Self.contentName
        if isBucket {
            files = try BucketFiles(reading: ObjectStores.open(path, settings))
        } else {
            files = try LocalFiles(reading: path, warn: warn)
        }
    }

    /// A folder has one format, whether a path or a URL names it.
    private static func path(of location: String) -> String {
        location.hasPrefix("file:///") ? String(location.dropFirst("file://".count)) : location
    }

    static func split(_ path: String) -> (parent: String, name: String) {
        guard let slash = path.lastIndex(of: "/") else { return (".", path) }
        return (String(path[..<slash]), String(path[slash...].dropFirst()))
    }

    // MARK: Content

    /// The error for a location without a content file.
    var absence: CommandFailure {
        CommandFailure(
            "there is no backup\(ObjectStores.isURL(path) ? " and no tiered topic" : "") in \(path)")
    }

    /// The error for a backup that has lost its content file. The copy may be from an earlier release's time,
    /// and a run would remove the records that it does not know, so only an operator may choose it.
    static func missingContent(in path: String) -> CommandFailure {
        CommandFailure(
            "\(path) has a backup, but no \(contentName); put it back from \(copyName), or choose another "
                + "folder")
    }

    /// Reads the content file; nil if there is none yet.
    func read() throws -> BackupContent? {
        guard contentName == Self.contentName else { return try read(contentName)?.content }
        // The copy is written last and read first, so only a content.json that was put back is older.
        // An unreadable copy must not block an intact backup. The next run writes it again.
        let copy = try readIfIntact(Self.copyName)
        let found: ContentFile?
        do {
            found = try read(contentName)
        } catch let damage as BackupDamage where copy != nil {
            throw CommandFailure("\(damage); put \(Self.copyName), which is intact, in its place")
        }
        guard let own = found else {
            if copy != nil { throw Self.missingContent(in: path) }
            return nil
        }
        revision = max(own.revision ?? 0, copy?.revision ?? 0)
        // Releases before 0.4.0 write no revision, and leave the copy behind.
        guard let copy, let number = own.revision, number < revision else { return own.content }
        warn("\(path)/\(contentName) is older than \(Self.copyName), which is used in its place")
        return copy.content
    }

    private typealias ContentFile = (content: BackupContent, revision: Int64?)

    /// - Throws: only if the store fails, since the file may then be intact and the newest one.
    private func readIfIntact(_ name: String) throws -> ContentFile? {
        do { return try read(name) } catch {
            if error is ObjectStoreError { throw error }
            return nil
        }
    }

    private func read(_ name: String) throws -> ContentFile? {
        guard let bytes = try files.read(name, maximumByteCount: Self.maximumContentByteCount) else {
            return nil
        }
        let contentPath = "\(path)/\(name)"
        let lines = bytes.split(separator: UInt8(ascii: "\n"), maxSplits: 1, omittingEmptySubsequences: false)
        guard lines.count == 2, let head = OrderedJSON(parsing: Array(lines[0])),
            let version = head["version"]?.integer, let checksum = head["crc32c"]?.integer
        else { throw BackupDamage("\(contentPath) is damaged, or not of a backup") }
        guard version <= BackupContent.newestVersion else {
            throw CommandFailure(
                "the backup in \(path) has version \(version), but this dmq reads versions up to "
                    + "\(BackupContent.newestVersion); use a newer one")
        }
        let body = Array(lines[1])
        guard Int64(CRC32C.checksum(body.span.bytes)) == checksum, let json = OrderedJSON(parsing: body),
            let content = BackupContent(json)
        else { throw BackupDamage("\(contentPath) is damaged: its checksum or its fields are wrong") }
        return (content, json["revision"]?.integer)
    }

    /// Replaces `content.json`. On return the new one is on stable storage.
    func write(_ content: BackupContent) throws {
        revision = revision.addingSaturated(1)
        for name in [contentName, Self.copyName] { try write(content, to: name) }
    }

    /// Keeps topics that `content.json` is about to lose.
    /// - Returns: the path of the file, which `dmq restore` takes in the place of the folder.
    func writeEarlier(_ content: BackupContent, time: Int64) throws -> String {
        let name = "\(Self.earlierPrefix)\(time).json"
        try write(content, to: name)
        return "\(path)/\(name)"
    }

    /// Removes the files that `writeEarlier` wrote before a time.
    func removeEarlier(before limit: Int64) throws {
        for name in try earlierNames() {
            let time = Int64(name.dropFirst(Self.earlierPrefix.count).dropLast(".json".count))
            if let time, time < limit { try files.remove(name) }
        }
    }

    /// The path of an earlier state in which a deleted topic has another `_schemas` than `schemas`.
    func earlierPath(of deleted: [BackupContent.Topic], without schemas: BackupContent.Topic) throws
        -> String?
    {
        let ids = Set(deleted.map(\.id))
        for name in ids.isEmpty ? [] : try earlierNames() {
            // A damaged earlier state must not prevent the restore of the present one.
            let topics: [BackupContent.Topic] = try readIfIntact(name)?.content.topics ?? []
            let hasOtherSchemas = topics.contains { $0.hasOwnSchemas && $0.id != schemas.id }
            if hasOtherSchemas, topics.contains(where: { ids.contains($0.id) }) { return "\(path)/\(name)" }
        }
        return nil
    }

    private func earlierNames() throws -> [String] {
        try files.names(prefix: Self.earlierPrefix).filter { $0.hasSuffix(".json") }
    }

    private func write(_ content: BackupContent, to target: String) throws {
        var body = JSONText()
        content.write(to: &body, revision: revision)
        var head = JSONText()
        head.object { json in
            json.field("format", "dmq-backup")
            json.field("version", files.version)
            json.field("crc32c", CRC32C.checksum(body.bytes.span.bytes))
        }
        let bytes = head.bytes + [UInt8(ascii: "\n")] + body.bytes
        try files.write(bytes, to: target)
    }

    // MARK: Restoring

    /// The producer ID with which release ac8e421 began to restore the backup to a cluster.
    func producerID(cluster: String) throws -> ProducerID? {
        let name = "restore-\(cluster).json"
        guard let bytes = try files.read(name, maximumByteCount: Self.maximumRestoreFileByteCount) else {
            return nil
        }
        guard let id = OrderedJSON(parsing: bytes)?["producerID"]?.integer, id >= 0 else {
            throw CommandFailure("\(path)/\(name) is damaged; delete it")
        }
        return ProducerID(id)
    }

    // MARK: Records

    /// Whether the beginning of a partition's file can be freed without writing the rest again.
    var freesBeginnings: Bool { files.freesBeginnings }

    /// By the number of a partition, the first generation after those that it has files of.
    func unusedGenerations(of topic: BackupContent.Topic) throws -> [Int64: Int64] {
        var unused: [Int64: Int64] = [:]
        for name in try files.recordNames(in: RecordFile.directory(of: topic)) {
            let numbers: [Int64] = name.split(separator: ".").compactMap { Int64($0) }
            guard let partition = numbers.first else { continue }
            let generation: Int64 = numbers.count > 1 ? numbers[1] : 0
            unused[partition] = max(unused[partition] ?? 0, generation.addingSaturated(1))
        }
        return unused
    }

    /// Opens the file of a partition for appending, and removes the bytes that `content.json` does not know.
    func openForAppending(_ topic: BackupContent.Topic, _ partition: BackupContent.Partition) throws
        -> any RecordWriter
    {
        try files.writer(of: RecordFile(topic, partition), revision: revision)
    }

    /// Opens the batches of a partition; nil if it has none.
    func batches(_ topic: BackupContent.Topic, _ partition: BackupContent.Partition) throws -> BatchFile? {
        let file = RecordFile(topic, partition)
        if file.valid.isEmpty { return nil }
        return BatchFile(try files.reader(of: file), partition, path: "\(path)/\(file.name)")
    }

    /// Call it before reporting damage. A reader of a bucket has no lock, so a backup may have replaced or
    /// pruned the pieces that seem to be missing.
    func requireUnchanged(_ topic: BackupContent.Topic) throws {
        let name = topic.originalName ?? topic.name
        let present = try read()?.topics.first { $0.id == topic.id && $0.name == name }?.partitions ?? []
        let isSame = zip(present, topic.partitions).allSatisfy { now, before in
            now.generation == before.generation && now.firstPosition == before.firstPosition
        }
        if isSame, present.count >= topic.partitions.count { return }
        throw CommandFailure("dmq backup has changed \(path) meanwhile; try again")
    }

    /// Removes the records that no content file refers to.
    func tidy(_ content: BackupContent) throws {
        var topics = content.topics
        for name in try earlierNames() {
            do {
                topics += try read(name)?.content.topics ?? []
            } catch let damage as BackupDamage {
                throw CommandFailure(
                    "\(damage); the new records are copied, but no old ones are removed until you delete it")
            } catch let error as ObjectStoreError where error.kind == .archived {
                throw CommandFailure(
                    "\(error); the new records are copied, but no old ones are removed until it can be read")
            }
        }
        try files.removeRecords(
            except: topics.flatMap { topic in topic.partitions.map { RecordFile(topic, $0) } })
        if let remedy = files.remedyForKeptVersions {
            warn("\(path) has versioning, so what the backup has removed stays and is billed; \(remedy)")
        }
    }
}
