internal import Base
internal import CLinux
internal import CShims
internal import Glibc

/// The kernel's files and directories.
///
/// New files get mode 0600 and new directories 0700. In a directory with the set-group-ID bit, which is how
/// operators and Kubernetes' `fsGroup` share a volume, its group may read them too. The umask can only take
/// permissions away.
public final class PosixFileSystem: FileSystem {
    /// Injects faults for tests; otherwise nil.
    public let disturbed: DisturbedDisk?

    private let createsPublicFiles: Bool

    /// - Parameter createsPublicFiles: whether all users may read new files, as for manual pages.
    public init(disturbed: DisturbedDisk? = nil, createsPublicFiles: Bool = false) {
        self.disturbed = disturbed
        self.createsPublicFiles = createsPublicFiles
    }

    public func open(_ path: String, _ mode: OpenMode) throws(IOError) -> any File {
        let flags =
            switch mode {
            case .read: O_RDONLY
            case .readWrite: O_RDWR
            case .createOrOpen: O_RDWR | O_CREAT
            case .createNew: O_RDWR | O_CREAT | O_EXCL
            case .createSynced: O_RDWR | O_CREAT | O_EXCL | O_DSYNC
            case .readWriteSynced: O_RDWR | O_DSYNC
            }
        let permissions: mode_t = flags & O_CREAT == 0 ? 0 : fileMode(for: path)
        let descriptor = try Self.openDescriptor(.open, path, flags, mode: permissions)
        // Set afterwards, because a file system without O_DIRECT would create the file and then refuse it.
        // There, writes go through the page cache and O_DSYNC syncs them.
        if mode.syncsWrites { _ = SystemCall.once { fcntl(descriptor.rawValue, F_SETFL, __O_DIRECT) } }
        return PosixFile(
            path: path, descriptor: descriptor, isWritable: mode != .read,
            syncMethod: mode.syncsWrites ? .byWrite : .data, disturbed: disturbed)
    }

    /// Every descriptor is closed in a process that this one becomes (O_CLOEXEC).
    static func openDescriptor(
        _ operation: IOOperation, _ path: String, _ flags: Int32, mode: mode_t = 0o600
    ) throws(IOError) -> OwnedDescriptor {
        OwnedDescriptor(
            taking: try SystemCall.run(operation, path) { dmq_open(path, flags | O_CLOEXEC, mode) })
    }

    private func fileMode(for path: String) -> mode_t { directoryMode(for: path) & 0o666 }

    /// The mode of a new directory at `path`.
    private func directoryMode(for path: String) -> mode_t {
        if createsPublicFiles { return 0o755 }
        let parent: String = Self.parent(of: path) ?? (path.hasPrefix("/") ? "/" : ".")
        var status = stat()
        guard (try? SystemCall.run(.stat, parent) { stat(parent, &status) }) != nil,
            status.st_mode & S_ISGID != 0
        else { return 0o700 }
        return 0o700 | status.st_mode & 0o050
    }

    private func createInExistingParent(_ path: String) throws(IOError) {
        let mode = directoryMode(for: path)
        _ = try SystemCall.run(.createDirectory, path) { mkdir(path, mode) }
    }

    public func createDirectory(_ path: String) throws(IOError) {
        do {
            try createInExistingParent(path)
        } catch {
            switch error.errno {
            case .alreadyExists:
                if try attributes(of: path)?.kind != .directory {
                    throw IOError(.createDirectory, path, .notADirectory)
                }
            case .noSuchFile:
                guard let parent = Self.parent(of: path) else { throw error }
                try createDirectory(parent)
                // Another thread or process may create it concurrently, which counts as success.
                do {
                    try createInExistingParent(path)
                } catch  where error.errno == .alreadyExists {}
            default:
                throw error
            }
        }
    }

    /// The directory that holds `path`; nil for a name without one and for the root.
    private static func parent(of path: String) -> String? {
        var bytes = path.utf8[...]
        while bytes.last == UInt8(ascii: "/") { bytes = bytes.dropLast() }
        guard let slash = bytes.lastIndex(of: UInt8(ascii: "/")), slash != bytes.startIndex else {
            return nil
        }
        return String(path[..<slash])
    }

    public func contents(ofDirectory path: String) throws(IOError) -> [DirectoryEntry] {
        guard let directory = try SystemCall.pointer(.list, path, { opendir(path) }) else { return [] }
        defer { _ = SystemCall.once { closedir(directory) } }
        var entries: [DirectoryEntry] = []
        while let entry = try SystemCall.pointer(.list, path, { readdir(directory) }) {
            let name = Self.name(of: entry)
            if name == "." || name == ".." { continue }
            var kind = FileKind.other
            switch Int32(entry.pointee.d_type) {
            case Int32(DT_REG): kind = .regular
            case Int32(DT_DIR): kind = .directory
            case Int32(DT_UNKNOWN), Int32(DT_LNK):
                // The file system does not say, or a link leads elsewhere; gone in between means not there.
                guard let found = try attributes(of: path + "/" + name) else { continue }
                kind = found.kind
            default: break
            }
            entries.append(DirectoryEntry(name: name, kind: kind))
        }
        return entries
    }

    private static func name(of entry: UnsafeMutablePointer<dirent>) -> String {
        // The name ends with a zero byte and may be longer than the struct's array says, so it is read in
        // place.
        let offset = MemoryLayout<dirent>.offset(of: \dirent.d_name) ?? 0
        let start = UnsafeRawPointer(entry) + offset
        return String(cString: start.assumingMemoryBound(to: CChar.self))
    }

    public func attributes(of path: String) throws(IOError) -> FileAttributes? {
        var status = stat()
        do {
            _ = try SystemCall.run(.stat, path) { stat(path, &status) }
        } catch  where error.errno == .noSuchFile || error.errno == .notADirectory {
            return nil
        }
        let kind: FileKind =
            switch status.st_mode & S_IFMT {
            case S_IFREG: .regular
            case S_IFDIR: .directory
            default: .other
            }
        let modified = Int64(status.st_mtim.tv_sec) * 1000 + Int64(status.st_mtim.tv_nsec) / 1_000_000
        return FileAttributes(kind: kind, byteCount: Int64(status.st_size), modifiedMilliseconds: modified)
    }

    public func rename(_ source: String, to target: String) throws(IOError) {
        _ = try SystemCall.run(.rename, "\(source) to \(target)") { Glibc.rename(source, target) }
    }

    public func remove(_ path: String) throws(IOError) {
        _ = try SystemCall.run(.remove, path) { unlink(path) }
    }

    public func removeDirectory(_ path: String) throws(IOError) {
        _ = try SystemCall.run(.removeDirectory, path) { rmdir(path) }
    }

    public func openDirectory(_ path: String) throws(IOError) -> any OpenDirectory {
        PosixDirectory(
            path: path, try Self.openDescriptor(.open, path, O_RDONLY | O_DIRECTORY), disturbed: disturbed)
    }

    public func space(at path: String) throws(IOError) -> VolumeSpace {
        var status = statvfs()
        _ = try SystemCall.run(.space, path) { statvfs(path, &status) }
        let unit = Int64(status.f_frsize)
        let available = disturbed?.disturbance == .full ? 0 : Int64(status.f_bavail) * unit
        return VolumeSpace(available: available, total: Int64(status.f_blocks) * unit)
    }

    public func syncVolume(at path: String) throws(IOError) {
        let directory = try Self.openDescriptor(.open, path, O_RDONLY | O_DIRECTORY)
        _ = try SystemCall.run(.sync, path) { syncfs(directory.rawValue) }
    }

    /// btrfs keeps freed blocks until its next commit, which by default is up to 30 s away.
    public func releaseFreedSpace(at path: String) {
        guard let directory = try? Self.openDescriptor(.open, path, O_RDONLY | O_DIRECTORY) else { return }
        var status = statfs()
        guard SystemCall.once({ fstatfs(directory.rawValue, &status) }) == nil,
            status.f_type == Self.btrfsMagic
        else { return }
        _ = SystemCall.once { syncfs(directory.rawValue) }
    }

    private static let btrfsMagic = 0x9123_683E

    public func device(at path: String) -> UInt64 {
        var parts = (path.hasPrefix("/") ? path : "./" + path).split(
            separator: "/", omittingEmptySubsequences: false)
        var status = stat()
        while !parts.isEmpty {
            let candidate = parts.joined(separator: "/") + "/"
            if SystemCall.once({ stat(candidate, &status) }) == nil { return UInt64(status.st_dev) }
            parts.removeLast()
        }
        return 0
    }

    public func diskCounters(at path: String) -> @Sendable () -> DiskCounters {
        let device = device(at: path)
        let readLimit = WriteLimit.reader(device: device)
        return { [disturbed] in
            // The real device goes on working for other processes, unlike the one that is imitated.
            if disturbed?.disturbance != nil { return DiskCounters() }
            var counters = DiskCounters(statistics: KernelText.content(of: "/proc/diskstats"), device: device)
            counters.writeLimit = readLimit()
            return counters
        }
    }

    public func makePrivate(_ path: String) throws(IOError) {
        let mode: mode_t = try attributes(of: path)?.kind == .directory ? 0o700 : 0o600
        _ = try SystemCall.run(.open, path) { chmod(path, mode) }
    }

    /// Creates a file that only its owner can ever open, also in a directory that is shared with a group.
    public func createPrivate(_ path: String) throws(IOError) -> any File {
        let descriptor = try Self.openDescriptor(.open, path, O_RDWR | O_CREAT | O_EXCL, mode: 0o600)
        return PosixFile(
            path: path, descriptor: descriptor, isWritable: true, syncMethod: .data, disturbed: disturbed)
    }

    /// The absolute path of an existing file, without symbolic links; nil if it cannot be resolved.
    public static func resolvedPath(_ path: String) -> String? {
        guard let resolved = realpath(path, nil) else { return nil }
        defer { free(resolved) }
        return String(cString: resolved)
    }

    /// Whether a path is a symbolic link, whose target need not exist.
    public static func isLink(_ path: String) -> Bool {
        var status = stat()
        return SystemCall.once({ lstat(path, &status) }) == nil && status.st_mode & S_IFMT == S_IFLNK
    }

    /// Whether other users of this machine may read a file; false if that cannot be found out.
    public static func isReadableByOthers(_ path: String) -> Bool {
        var status = stat()
        return (try? SystemCall.run(.stat, path) { stat(path, &status) }) != nil
            && status.st_mode & 0o044 != 0
    }

    /// Whether this process may create files in a folder.
    public static func isWritable(_ path: String) -> Bool {
        (try? SystemCall.run(.stat, path) { access(path, W_OK | X_OK) }) != nil
    }

    /// The IDs of the user and the group that own new files.
    public static var ownIDs: (user: UInt32, group: UInt32) { (geteuid(), getegid()) }

    /// The IDs of a file's owner and group; nil if they cannot be found out.
    public static func owner(of path: String) -> (user: UInt32, group: UInt32)? {
        var status = stat()
        guard (try? SystemCall.run(.stat, path) { stat(path, &status) }) != nil else { return nil }
        return (status.st_uid, status.st_gid)
    }

    public func lock(_ path: String) throws(IOError) -> any DirectoryLock {
        try PosixDirectoryLock(path, mode: fileMode(for: path))
    }

    public func isLocked(_ path: String) -> Bool { PosixDirectoryLock.isHeld(path) }
}
