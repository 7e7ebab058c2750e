// `.dmq_brokerepoch`: the epoch of the broker's last registration, a decimal number and a line feed. Written
// before the broker takes part in the cluster, and kept at the end: a broker that names this epoch at its
// next start has the log directory with which it ran last, so that all records are there that it had synced.

internal import Base
internal import SystemIO

/// The epoch of the broker that uses a log directory.
public enum BrokerEpochFile {
    /// Nil when there is no file, or none that can be made out: then nothing is known about the last run.
    static func read(_ path: String, _ fileSystem: any FileSystem) throws(StateFileError) -> Int64? {
        try NumberFile.read(path, fileSystem)
    }

    static func write(_ epoch: Int64, to path: String, _ fileSystem: any FileSystem) throws(StateFileError) {
        let bytes = NumberFile.encode(epoch)
        do throws(StateFileError) {
            try AtomicFile.replace(path, with: bytes, fileSystem)
        } catch {
            guard case .io(let cause) = error, cause.meansNoRoom,
                let file = try? fileSystem.open(path, .readWrite)
            else { throw error }
            try overwrite(file, with: bytes)
        }
    }

    /// On a full disk the old file still has its block. A crash may leave a file that `parse` refuses, which
    /// is no worse than the old epoch.
    private static func overwrite(_ file: any File, with bytes: [UInt8]) throws(StateFileError) {
        do throws(IOError) {
            try file.write([BufferSlice(IOBuffer(copying: bytes))], at: 0)
            try file.truncate(to: Int64(bytes.count))
            try file.sync(.data)
        } catch {
            throw .io(error)
        }
    }

    /// Nil when it is not the content of such a file.
    public static func parse(_ bytes: [UInt8]) -> Int64? { NumberFile.parse(bytes) }
}
