internal import Base
internal import Glibc

/// Reads the files that users name for settings, keys, tokens and passwords. The path may be a pipe, as in
/// `--config <(envsubst < template)`, so the size that the file system reports means nothing.
public enum WholeFile {
    /// Tells a pipe from a later one at the same path, and from itself after another write.
    private struct PipeIdentity: Hashable {
        let device: UInt64
        let inode: UInt64
        let changedSeconds: Int
        let changedNanoseconds: Int
    }

    /// A pipe gives its content once, but one keystore serves several listeners.
    private static let pipes = Locked<[PipeIdentity: [UInt8]]>([:])
    /// More than the settings of a node can name.
    private static let maximumPipeCount = 256

    /// Reads to the end, and waits for the writer of a pipe. A pipe that this process has read before gives
    /// the same content again.
    /// - Throws: `fileTooLarge` at the first byte beyond the maximum, without reading on.
    public static func read(_ path: String, maximumByteCount: Int) throws(IOError) -> [UInt8] {
        guard let identity = pipeIdentity(path) else { return try readToEnd(path, maximumByteCount) }
        if let known = pipes.withLock({ $0[identity] }) {
            if known.count > maximumByteCount { throw IOError(.read, path, .fileTooLarge) }
            return known
        }
        let bytes = try readToEnd(path, maximumByteCount)
        // The writes have changed the time of a named pipe.
        let drained = pipeIdentity(path) ?? identity
        pipes.withLock { pipes in
            if pipes.count >= maximumPipeCount { pipes = [:] }
            pipes[drained] = bytes
        }
        return bytes
    }

    private static func readToEnd(_ path: String, _ maximumByteCount: Int) throws(IOError) -> [UInt8] {
        try SequentialInput(path: path).readToEnd(maximumByteCount: maximumByteCount)
    }

    /// Nil for everything but a pipe. Does not open it, which would wait for a writer.
    private static func pipeIdentity(_ path: String) -> PipeIdentity? {
        var status = stat()
        guard SystemCall.once({ stat(path, &status) }) == nil, status.st_mode & S_IFMT == S_IFIFO else {
            return nil
        }
        return PipeIdentity(
            device: UInt64(status.st_dev), inode: UInt64(status.st_ino),
            changedSeconds: status.st_ctim.tv_sec, changedNanoseconds: status.st_ctim.tv_nsec)
    }
}
