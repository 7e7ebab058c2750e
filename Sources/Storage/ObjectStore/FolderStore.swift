internal import Base
internal import RecordFormat
public import SystemIO

/// A folder as a store, with one file for each object. It keeps no checksums, and its deadlines are those of
/// the file system.
///
/// The folder must exist, like a bucket: one that is missing may be a volume that is not mounted.
public final class FolderStore: ObjectStore {
    private let root: String
    private let files: any FileSystem
    private let activity = StoreActivity()

    /// The folder of files that are still being written.
    private static let drafts = ".drafts"
    /// A draft that has not grown for a day is the leftover of a crash.
    private static let draftMilliseconds: Int64 = 86_400_000
    private static let pageLength = 1000
    /// For steps that a deletion can disturb, which also removes directories that become empty.
    private static let maximumAttempts = 10

    public init(path: String, fileSystem: any FileSystem) {
        root = path
        files = fileSystem
    }

    public var url: String { "file://" + root }
    public var statistics: ObjectStoreStatistics { activity.statistics }

    public func close() { activity.close() }

    public func put(_ key: String, _ parts: [ObjectPart], pace: (Int) -> Bool) throws(ObjectStoreError) {
        try request(.put) {
            try checkKey(key)
            let folder = "\(root)/\(Self.drafts)"
            try files.createDirectory(folder)
            let draft = try files.open("\(folder)/\(SystemRandom.seed())", .createNew)
            defer { try? files.remove(draft.path) }
            try? removeOldDrafts(in: folder, newest: draft.path)
            var reader = PartReader(parts)
            var position: Int64 = 0
            while let piece = try reader.next() {
                guard pace(piece.byteCount), !activity.isClosed else { throw StoreActivity.cancellation }
                try draft.write([piece], at: position)
                position += Int64(piece.byteCount)
            }
            try draft.sync(.full)
            try publish(draft.path, as: key)
            activity.countBytes(sent: position)
        }
    }

    public func read(_ key: String, at position: Int64, into target: BufferSlice) throws(ObjectStoreError)
        -> Int
    {
        try request(.get) {
            let count = try open(key).read(into: target.buffer, target.range, at: position)
            activity.countBytes(received: count)
            return count
        }
    }

    public func get(_ key: String, maximumByteCount: Int) throws(ObjectStoreError) -> [UInt8] {
        try request(.get) {
            let file = try open(key)
            let size = Int(try file.byteCount())
            if size > maximumByteCount {
                throw ObjectStoreError(.damaged, "\(url)/\(key) has more than \(maximumByteCount) bytes")
            }
            let buffer = IOBuffer(byteCount: max(size, 1))
            let count = try file.read(into: buffer, 0..<size, at: 0)
            activity.countBytes(received: count)
            return [UInt8](copying: buffer.bytes(0..<count))
        }
    }

    public func list(prefix: String, continuation: String?) throws(ObjectStoreError) -> ObjectPage {
        try request(.list) {
            let directory = prefix.lastIndex(of: "/").map { String(prefix[...$0]) } ?? ""
            if !directory.isEmpty { try checkKey(String(directory.dropLast())) }
            var (keys, objects): ([String], [ListedObject]) = ([], [])
            // A file that vanishes may have a successor that the walk has missed.
            for _ in 0..<Self.maximumAttempts {
                keys = []
                try collect(below: directory, prefix: prefix, after: continuation ?? "", into: &keys)
                objects = try keys.compactMap { key -> ListedObject? in
                    guard let file = try files.attributes(of: "\(root)/\(key)") else { return nil }
                    return ListedObject(
                        key: key, byteCount: file.byteCount, modifiedMilliseconds: file.modifiedMilliseconds)
                }
                if objects.count == keys.count { break }
            }
            return ObjectPage(objects: objects, continuation: keys.count == Self.pageLength ? keys.last : nil)
        }
    }

    public func delete(_ key: String) throws(ObjectStoreError) {
        try request(.delete) {
            try checkKey(key)
            let parents = directories(of: key)
            do throws(IOError) {
                try files.remove("\(root)/\(key)")
                try files.syncDirectory(parents[0])
            } catch {
                if error.errno != .noSuchFile { throw error }
            }
            for directory in parents.dropLast() { try? files.removeDirectory(directory) }
        }
    }

    private func request<Value>(
        _ operation: ObjectStoreStatistics.Operation, _ body: () throws -> Value
    ) throws(ObjectStoreError) -> Value {
        try activity.request(operation) { () throws(ObjectStoreError) -> Value in
            do {
                guard try files.attributes(of: root)?.kind == .directory else {
                    throw ObjectStoreError(.refused, "\(url): there is no such folder; create or mount it")
                }
                return try body()
            } catch let error as ObjectStoreError {
                throw error
            } catch {
                let refusals: [Errno?] = [.accessDenied, .notPermitted, .readOnlyFileSystem]
                let isRefused = refusals.contains((error as? IOError)?.errno)
                throw ObjectStoreError(isRefused ? .refused : .unavailable, "\(error)")
            }
        }
    }

    private func open(_ key: String) throws -> any File {
        try checkKey(key)
        do throws(IOError) {
            return try files.open("\(root)/\(key)", .read)
        } catch {
            if error.errno != .noSuchFile { throw error }
            throw ObjectStoreError(.notFound, "\(url)/\(key) does not exist")
        }
    }

    /// From that of the object's file up to the root.
    private func directories(of key: String) -> [String] {
        var paths = [root]
        for part in key.split(separator: "/").dropLast() { paths.insert("\(paths[0])/\(part)", at: 0) }
        return paths
    }

    /// On return the file has its name on stable storage.
    private func publish(_ draft: String, as key: String) throws(IOError) {
        let parents = directories(of: key)
        for attempt in 1...Self.maximumAttempts {
            do throws(IOError) {
                try files.createDirectory(parents[0])
                try files.rename(draft, to: "\(root)/\(key)")
                break
            } catch {
                if error.errno != .noSuchFile || attempt == Self.maximumAttempts { throw error }
            }
        }
        for directory in parents { try files.syncDirectory(directory) }
    }

    /// - Parameter newest: a new file, which tells the time of the file server.
    private func removeOldDrafts(in folder: String, newest: String) throws(IOError) {
        guard let now = try files.attributes(of: newest)?.modifiedMilliseconds else { return }
        for entry in try files.contents(ofDirectory: folder) {
            let path = "\(folder)/\(entry.name)"
            let modified = try files.attributes(of: path)?.modifiedMilliseconds ?? now
            if now.subtractingSaturated(modified) > Self.draftMilliseconds { try files.remove(path) }
        }
    }

    /// Walks a directory in the order of the keys, until the page is full.
    /// - Parameter directory: empty, or the beginning of keys up to a slash.
    private func collect(
        below directory: String, prefix: String, after last: String, into page: inout [String]
    ) throws(IOError) {
        let entries: [DirectoryEntry]
        do throws(IOError) {
            entries = try files.contents(ofDirectory: String("\(root)/\(directory)".dropLast()))
        } catch {
            if error.errno == .noSuchFile { return }
            throw error
        }
        let keys: [String] = entries.map { "\(directory)\($0.name)\($0.kind == .directory ? "/" : "")" }
        let candidates = keys.filter { $0 > last || last.hasPrefix($0) }
        for key in candidates.sorted() where key != Self.drafts + "/" && key != "lost+found/" {
            if page.count == Self.pageLength { return }
            if key.hasSuffix("/") {
                guard key.hasPrefix(prefix) || prefix.hasPrefix(key) else { continue }
                try collect(below: key, prefix: prefix, after: last, into: &page)
            } else if key.hasPrefix(prefix), key > last {
                page.append(key)
            }
        }
    }
}
