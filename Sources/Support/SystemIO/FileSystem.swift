// The seam between the storage engine and the disk. `PosixFileSystem` implements it with the kernel,
// `SimulationKit.SimulatedFileSystem` with memory that forgets what was not synced and breaks on demand.
// Everything that LogStorage does to a disk passes through these protocols and `AppendQueue`.

/// How a file is opened.
public enum OpenMode: Sendable {
    /// Must exist; writes are refused.
    case read
    /// Must exist.
    case readWrite
    /// Is created empty when absent, opened as it is when present.
    case createOrOpen
    /// Must not exist.
    case createNew
    /// Must not exist. Each write is durable when it completes, and bypasses the page cache where the file
    /// system can (O_DSYNC, O_DIRECT). Its position, length and memory must be multiples of 4 KiB.
    case createSynced
    /// Must exist. Writes are as with `createSynced`.
    case readWriteSynced

    /// Whether each write is durable when it completes.
    public var syncsWrites: Bool { self == .createSynced || self == .readWriteSynced }
}

/// What a sync makes durable.
public enum SyncKind: Sendable {
    /// The bytes and what is needed to read them back (fdatasync): also a size that grew.
    case data
    /// The bytes and all of the file's attributes (fsync).
    case full
}

/// What may be done with a mapping.
public enum MapAccess: Sendable {
    case read
    /// Shared with the file: stores reach it at the latest with `MappedRegion.sync`, and may reach it at any
    /// time before.
    case readWrite
}

/// How a range of a file will be used, a hint.
public enum AccessAdvice: Sendable { case sequential, random, willNeed, dontNeed }

/// What stands under a path.
public enum FileKind: Sendable { case regular, directory, other }

/// What the file system knows of a file besides its bytes.
public struct FileAttributes: Sendable {
    public let kind: FileKind
    public let byteCount: Int64
    /// Milliseconds since the Unix epoch.
    public let modifiedMilliseconds: Int64

    public init(kind: FileKind, byteCount: Int64, modifiedMilliseconds: Int64) {
        self.kind = kind
        self.byteCount = byteCount
        self.modifiedMilliseconds = modifiedMilliseconds
    }
}

/// A name in a directory.
public struct DirectoryEntry: Sendable {
    /// The last path component.
    public let name: String
    public let kind: FileKind

    public init(name: String, kind: FileKind) {
        self.name = name
        self.kind = kind
    }
}

/// Room on the volume that holds a path, in bytes.
public struct VolumeSpace: Sendable {
    public let available: Int64
    public let total: Int64

    public init(available: Int64, total: Int64) {
        self.available = available
        self.total = total
    }
}

/// Held for as long as the object lives.
public protocol DirectoryLock: AnyObject, Sendable {}

/// An open file. Closed with the last reference; a removed file stays readable until then.
///
/// Any thread may call; reads may overlap with each other and with writes elsewhere in the file.
public protocol File: AnyObject, Sendable {
    /// The path that the file was opened under; a later rename does not change it.
    var path: String { get }

    func byteCount() throws(IOError) -> Int64

    /// Whether `path` leads to this file, and not to another or to none. True if that cannot be found out.
    /// The name of an open file is cached, so this does not wait for the disk.
    func isNamed(_ path: String) -> Bool

    /// Fills `range` of `buffer` from `position` on; returns fewer bytes than asked only at the end of the
    /// file.
    func read(into buffer: IOBuffer, _ range: Range<Int>, at position: Int64) throws(IOError) -> Int

    /// Writes the slices one after the other from `position` on, extending the file where needed. On return
    /// all is written (in the page cache), not synced. On error any part may have been written.
    func write(_ slices: [BufferSlice], at position: Int64) throws(IOError)

    /// Cuts or extends (with zeros) the file. Durable after a sync.
    func truncate(to byteCount: Int64) throws(IOError)

    /// Makes sure that later writes into `range` find their blocks allocated; extends the file with zeros to
    /// the range's end, existing bytes stay. Throws `noSpace` when there is no room, and `notSupported`, with
    /// nothing changed, where the kernel or the file system does not allocate.
    func allocate(_ range: Range<Int64>) throws(IOError)

    /// On return everything written before, stores through mappings included, is on stable storage. After an
    /// error nothing is known about it: never retry as if it had worked.
    func sync(_ kind: SyncKind) throws(IOError)

    /// Maps the first `byteCount` bytes, which may not pass the end of the file. Lives on after the file is
    /// closed.
    func map(byteCount: Int, _ access: MapAccess) throws(IOError) -> MappedRegion

    func advise(_ advice: AccessAdvice, _ range: Range<Int64>)

    /// Whether the page cache has all of `range`, so that a read does not wait for the disk. True if that
    /// cannot be found out.
    func isCached(_ range: Range<Int64>) -> Bool

    /// Writes modified pages back, then drops the page cache from `position` on, so that reads show what the
    /// disk has. Linux keeps the pages of a failed write-back and marks them clean: they stay readable, but
    /// no later sync writes them. Makes nothing durable. The file must not be mapped.
    ///
    /// - Returns: the error of a write-back, also of an earlier one that no sync has reported yet. The pages
    ///   are dropped in spite of it, and later syncs do not report it again.
    func discardCache(from position: Int64) -> IOError?
}

extension File {
    /// As `allocate`, but where that is not supported the bytes are written: zeros, or those that are there.
    ///
    /// For files that are mapped. Storing into a block that is not allocated fails the mapping (SIGBUS) when
    /// the disk is full.
    public func allocateOrWrite(_ range: Range<Int64>) throws(IOError) {
        do {
            try allocate(range)
            return
        } catch {
            guard error.errno == .notSupported else { throw error }
        }
        var position = range.lowerBound
        while position < range.upperBound {
            let byteCount = Int(min(range.upperBound - position, Self.bytesPerWrite))
            // Zeros, but for what the file has.
            let bytes = IOBuffer(byteCount: byteCount)
            _ = try read(into: bytes, 0..<byteCount, at: position)
            try write([BufferSlice(bytes)], at: position)
            position += Int64(byteCount)
        }
    }

    /// Reads `range` into the page cache, and waits for it. Up to 256 KiB, exactly that range is read. A
    /// larger one uses the kernel's read-ahead, which is faster but queues further reads at the disk.
    /// - Parameter exactly: does without read-ahead for any size, and queues the whole range at once.
    /// - Returns: false if it is not all cached afterwards, because memory is short or the file ends earlier.
    public func loadIntoCache(_ range: Range<Int64>, exactly: Bool = false) throws(IOError) -> Bool {
        if range.isEmpty { return true }
        if exactly || range.count <= 2 * Self.bytesPerAdvice {
            // The kernel may shorten the advice to the device's read-ahead size, so it is given in steps.
            for start in stride(from: range.lowerBound, to: range.upperBound, by: Self.bytesPerAdvice) {
                advise(.willNeed, start..<min(start + Int64(Self.bytesPerAdvice), range.upperBound))
            }
            _ = try read(into: IOBuffer(byteCount: 1), 0..<1, at: range.upperBound - 1)
            // Otherwise an earlier page is still in flight or has failed, or the advice was ignored.
            if isCached(range) { return true }
        }
        let buffer = IOBuffer(byteCount: min(range.count, Self.bytesPerAdvice))
        for start in stride(from: range.lowerBound, to: range.upperBound, by: buffer.byteCount) {
            _ = try read(into: buffer, 0..<min(buffer.byteCount, Int(range.upperBound - start)), at: start)
        }
        return isCached(range)
    }

    /// The default read-ahead size of Linux.
    private static var bytesPerAdvice: Int { 128 << 10 }
    private static var bytesPerWrite: Int64 { 1 << 20 }
}

/// An open directory, used to sync changes to its entries. Closed with the last reference.
///
/// Open it before creating, renaming or deleting entries: the syncs then need no new descriptor, so a process
/// that is out of descriptors fails before it has changed anything.
public protocol OpenDirectory: AnyObject, Sendable {
    /// The path that it was opened under; it follows the directory to another name.
    var path: String { get }

    /// On return the names created, renamed and removed in the directory before are on stable storage. After
    /// an error nothing is known about them.
    func sync() throws(IOError)
}

/// Files and directories by path. Any thread may call.
///
/// Creating, renaming and removing are durable after `syncDirectory` of the directories concerned (and the
/// content of a created file after a sync of the file).
public protocol FileSystem: AnyObject, Sendable {
    func open(_ path: String, _ mode: OpenMode) throws(IOError) -> any File

    /// Also creates the missing directories above. No error when it exists.
    func createDirectory(_ path: String) throws(IOError)

    /// In no particular order, without `.` and `..`.
    func contents(ofDirectory path: String) throws(IOError) -> [DirectoryEntry]

    /// Nil when there is nothing under `path`.
    func attributes(of path: String) throws(IOError) -> FileAttributes?

    /// Replaces what is under `target`, atomically.
    func rename(_ source: String, to target: String) throws(IOError)

    /// Removes a file; throws `noSuchFile` when there is none.
    func remove(_ path: String) throws(IOError)

    /// Removes an empty directory.
    func removeDirectory(_ path: String) throws(IOError)

    func openDirectory(_ path: String) throws(IOError) -> any OpenDirectory

    func space(at path: String) throws(IOError) -> VolumeSpace

    /// Makes all files and names durable that share a file system with the directory `path`. Before Linux 5.8
    /// this does not report failed writes, so it must not stand in for the sync of records.
    func syncVolume(at path: String) throws(IOError)

    /// Has the blocks of removed files counted as free now. May wait for the disk.
    func releaseFreedSpace(at path: String)

    /// Returns a function that reads the counters of the disk with `path`, and never waits for that disk.
    func diskCounters(at path: String) -> @Sendable () -> DiskCounters

    /// The number of the device with `path`, or with the nearest directory above it that exists.
    func device(at path: String) -> UInt64

    /// Takes the exclusive lock file at `path` (created when absent); throws `busy` while another process
    /// holds it.
    func lock(_ path: String) throws(IOError) -> any DirectoryLock

    /// Whether a process holds that lock. Changes nothing; false if it cannot be found out.
    func isLocked(_ path: String) -> Bool

    /// Lets only the owner read or change a file, or what is in a directory.
    func makePrivate(_ path: String) throws(IOError)
}

extension FileSystem {
    /// False: a file system without other processes.
    public func isLocked(_ path: String) -> Bool { false }

    /// Does nothing: a file system without users.
    public func makePrivate(_ path: String) throws(IOError) {}

    /// Does nothing: a file system that frees blocks at once.
    public func releaseFreedSpace(at path: String) {}

    /// Zero: a file system without a device.
    public func device(at path: String) -> UInt64 { 0 }

    /// Counts nothing: a file system without a device.
    public func diskCounters(at path: String) -> @Sendable () -> DiskCounters { { DiskCounters() } }

    /// As `OpenDirectory.sync`. Where no descriptor is left nothing has been synced, and nothing lost.
    public func syncDirectory(_ path: String) throws(IOError) { try openDirectory(path).sync() }
}
