internal import Base
internal import SystemIO

/// A write of new entries to a `TransactionIndex`, which any thread can perform. The index makes it with
/// `prepareWrite`, and must `adopt` it afterwards, also after an error.
final class TransactionIndexWrite {
    let entries: [AbortedTransaction]
    /// The index's file. If it had none, `perform` creates it.
    private(set) var file: (any File)?
    private(set) var hasSucceeded = false
    private let position: Int64
    private let path: String
    private let fileSystem: any FileSystem

    init(
        _ entries: [AbortedTransaction], at position: Int64, of file: (any File)?, path: String,
        _ fileSystem: any FileSystem
    ) {
        (self.entries, self.position, self.file) = (entries, position, file)
        (self.path, self.fileSystem) = (path, fileSystem)
    }

    /// On return the entries are in the page cache. After an error the file has none of them.
    func perform() throws(IOError) {
        let file = if let file { file } else { try fileSystem.open(path, .createNew) }
        self.file = file
        let buffer = IOBuffer(byteCount: entries.count * TransactionIndex.entryByteCount)
        for (index, entry) in entries.enumerated() {
            TransactionIndex.store(entry, buffer, at: index * TransactionIndex.entryByteCount)
        }
        do throws(IOError) {
            try file.write([BufferSlice(buffer)], at: position)
        } catch {
            // Truncate partly written entries. If that fails too, the next write replaces them.
            try? file.truncate(to: position)
            throw error
        }
        hasSucceeded = true
    }
}
