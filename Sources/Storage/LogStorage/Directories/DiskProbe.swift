internal import Base
internal import SystemIO

/// The smallest durable write that a log directory can be asked for: one block, overwritten and synced. Its
/// duration depends on the disk, not on how much a log has left to write back.
///
/// The file is removed as soon as it is open, so it never shows in the directory.
public final class DiskProbe: Sendable {
    private static let fileName = ".dmq-probe"
    private static let byteCount = 4096

    private let directory: LogDirectory
    private let file = Locked<(any File)?>(nil)

    /// Opens nothing yet.
    public init(_ directory: LogDirectory) { self.directory = directory }

    /// Waits for the disk. An error is an answer too: whether a directory has failed is decided by the writes
    /// of its logs. Calls may not overlap.
    public func run() {
        do throws(IOError) {
            let file = try open()
            try file.write([BufferSlice(IOBuffer(byteCount: Self.byteCount))], at: 0)
            try file.sync(.data)
        } catch {
            close()
        }
    }

    /// Frees the file until the next `run`.
    public func close() { _ = file.withLock { $0.take() } }

    private func open() throws(IOError) -> any File {
        if let known = file.withLock({ $0 }) { return known }
        let path = LogLayout.path(directory.path, Self.fileName)
        let opened = try directory.fileSystem.open(path, .createOrOpen)
        try directory.fileSystem.remove(path)
        file.withLock { $0 = opened }
        return opened
    }
}
