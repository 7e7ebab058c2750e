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
            guard error.errno == .fileTooLarge else { throw error }
            let limit = ByteCountText.format(Int64(maximumByteCount))
            throw CommandFailure("\(path) has more than \(limit), too much for such a file")
        }
    }

    /// Replaces the file at once: a reader finds the old content or the new one.
    /// - Parameter isPrivate: only the owner may read it.
    public static func write(_ path: String, _ bytes: [UInt8], isPrivate: Bool = false) throws {
        let files = PosixFileSystem()
        let draft = path + ".new"
        let file = try files.open(draft, .createOrOpen)
        if isPrivate { try files.makePrivate(draft) }
        try file.truncate(to: 0)
        try file.write([BufferSlice(IOBuffer(copying: bytes), 0..<bytes.count)], at: 0)
        try files.rename(draft, to: path)
    }
}
