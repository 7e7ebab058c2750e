internal import ClusterTools
import SystemIO

/// A file that only its owner can read, and that never replaces another one.
package struct NewFile {
    private let path: String
    private let file: any File

    /// Creates the file, empty.
    package init(_ path: String) throws {
        self.path = path
        do throws(IOError) {
            file = try PosixFileSystem().createPrivate(path)
        } catch {
            guard error.errno == .alreadyExists else { throw error }
            throw CommandFailure("\(path) exists already; remove it, or choose another name")
        }
    }

    /// The content is synced when this returns. After an error the file is gone.
    package func finish(with bytes: [UInt8]) throws {
        do {
            try file.write([BufferSlice(IOBuffer(copying: bytes), 0..<bytes.count)], at: 0)
            try file.sync(.full)
        } catch {
            discard()
            throw error
        }
    }

    package func discard() { try? PosixFileSystem().remove(path) }
}
