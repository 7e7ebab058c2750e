internal import RecordFormat
public import SystemIO

/// Small files that are read and replaced as a whole.
public enum AtomicFile {
    /// Atomically replaces the file at `path`; the new content is durable on return. An error or a crash
    /// leaves either the old or the new content, and perhaps a `.tmp` file.
    ///
    /// May be retried after an error, unless a sync failed: the directory's state is then unknown.
    ///
    /// Writes to one path may not overlap.
    public static func replace(
        _ path: String, with bytes: [UInt8], _ fileSystem: any FileSystem
    ) throws(StateFileError) {
        do throws(IOError) {
            let names = try fileSystem.openDirectory(LogLayout.parent(of: path))
            try prepare(path, with: bytes, fileSystem).sync(.full)
            try install(path, fileSystem)
            try names.sync()
        } catch {
            throw .io(error)
        }
    }

    /// Writes the next content under a temporary name. It must be durable before `install`.
    static func prepare(_ path: String, with bytes: [UInt8], _ fileSystem: any FileSystem) throws(IOError)
        -> any File
    {
        let file = try createAnew(path + LogLayout.temporarySuffix, fileSystem)
        if !bytes.isEmpty { try file.write([BufferSlice(IOBuffer(copying: bytes))], at: 0) }
        return file
    }

    static func install(_ path: String, _ fileSystem: any FileSystem) throws(IOError) {
        try fileSystem.rename(path + LogLayout.temporarySuffix, to: path)
    }

    /// Creates a new file at `path`, first removing any file that an unfinished write left there. The old
    /// file is not reused, because its sync may have failed and its cached pages may never reach the disk.
    private static func createAnew(_ path: String, _ fileSystem: any FileSystem) throws(IOError) -> any File {
        do throws(IOError) {
            return try fileSystem.open(path, .createNew)
        } catch {
            guard error.errno == .alreadyExists else { throw error }
            try fileSystem.remove(path)
            return try fileSystem.open(path, .createNew)
        }
    }

    /// Reads a whole file; nil if it does not exist.
    /// - Parameter maximumByteCount: a larger file is refused before it is read.
    public static func read(
        _ path: String, maximumByteCount: Int, _ fileSystem: any FileSystem
    ) throws(StateFileError) -> [UInt8]? {
        do throws(IOError) {
            let file = try fileSystem.open(path, .read)
            let byteCount = try file.byteCount()
            if byteCount <= Int64(maximumByteCount) { return try contents(of: file, Int(byteCount)) }
        } catch {
            if error.errno == .noSuchFile { return nil }
            throw .io(error)
        }
        throw .malformed(
            path: path, line: nil,
            reason:
                "it is larger than \(maximumByteCount) bytes, so it is not what its name says; move it away"
        )
    }

    private static func contents(of file: any File, _ byteCount: Int) throws(IOError) -> [UInt8] {
        guard byteCount > 0 else { return [] }
        let buffer = IOBuffer(byteCount: byteCount)
        let count = try file.read(into: buffer, 0..<byteCount, at: 0)
        return Array(copying: buffer.bytes(0..<count))
    }
}
