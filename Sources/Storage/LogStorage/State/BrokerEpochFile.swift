// `.dmq_brokerepoch`: the epoch of the broker's last registration, a decimal number and a line feed. Written
// before the broker takes part in the cluster, and kept at shutdown. A broker that reports this epoch at its
// next startup proves that it has the same log directory, and so all records that it had synced.

internal import Base
internal import SystemIO

/// Reads and writes the file that stores the broker's last epoch in a log directory.
public enum BrokerEpochFile {
    /// Reads the stored broker epoch; nil if the file is missing or malformed.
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

    /// Overwrites the epoch file in place. This works on a full disk, because the file's block is already
    /// allocated. A crash may leave the file malformed; that is harmless, because it then counts as missing.
    private static func overwrite(_ file: any File, with bytes: [UInt8]) throws(StateFileError) {
        do throws(IOError) {
            try file.write([BufferSlice(IOBuffer(copying: bytes))], at: 0)
            try file.truncate(to: Int64(bytes.count))
            try file.sync(.data)
        } catch {
            throw .io(error)
        }
    }

    /// Parses the broker epoch from the file's content; nil if it is malformed.
    public static func parse(_ bytes: [UInt8]) -> Int64? { NumberFile.parse(bytes) }
}
