internal import ClusterTools
import SystemIO
internal import TextFormats

/// Small files, read and written as a whole.
public enum SmallFile {
    public static let maximumByteCount = 1 << 20

    /// Reads a file or a pipe to its end.
    public static func read(_ path: String, maximumByteCount: Int = SmallFile.maximumByteCount) throws
        -> [UInt8]
    {
        do throws(IOError) {
            return try WholeFile.read(path, maximumByteCount: maximumByteCount)
        } catch {
            guard error.errno == .fileTooLarge else {
                throw IOError(error.operation, SecretText.shownPath(error.subject), error.errno)
            }
            let limit = ByteCountText.format(Int64(maximumByteCount))
            throw CommandFailure("\(path) has more than \(limit), too much for such a file")
        }
    }

    /// Reads a text file, which may have a byte order mark or be in UTF-16.
    public static func text(_ path: String) throws -> String {
        String(decoding: TextEncoding.utf8(try read(path)), as: UTF8.self)
    }

    /// Replaces the file at once: a reader finds the old content or the new one.
    /// - Parameter isPrivate: not even the directory's group may read it, and it is synced when the call
    ///   returns.
    public static func write(_ path: String, _ bytes: [UInt8], isPrivate: Bool = false) throws {
        try write(path, bytes, isPrivate: isPrivate, PosixFileSystem())
    }

    /// Like `write`, for a file without records or secrets that all users may read, such as a report.
    public static func publish(_ path: String, _ bytes: [UInt8]) throws {
        try write(path, bytes, isPrivate: false, PosixFileSystem(createsPublicFiles: true))
    }

    private static func write(_ path: String, _ bytes: [UInt8], isPrivate: Bool, _ files: PosixFileSystem)
        throws
    {
        let draft = path + ".new"
        // Another user may have a draft open that a crash has left.
        if isPrivate { try? files.remove(draft) }
        let file = isPrivate ? try files.createPrivate(draft) : try files.open(draft, .createOrOpen)
        try file.truncate(to: 0)
        try file.write([BufferSlice(IOBuffer(copying: bytes), 0..<bytes.count)], at: 0)
        if isPrivate { try file.sync(.full) }
        try files.rename(draft, to: path)
        if isPrivate { try files.syncDirectory(path.lastIndex(of: "/").map { String(path[...$0]) } ?? ".") }
    }
}
