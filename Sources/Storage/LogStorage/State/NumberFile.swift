internal import SystemIO

/// A small file of dmq's own that holds a decimal number and a line feed.
enum NumberFile {
    private static let maximumByteCount = 64

    /// Reads the number; nil if the file is missing, malformed or unreadable.
    static func read(_ path: String, _ fileSystem: any FileSystem, parse: ([UInt8]) -> Int64? = parse)
        throws(StateFileError) -> Int64?
    {
        do throws(StateFileError) {
            return try AtomicFile.read(path, maximumByteCount: maximumByteCount, fileSystem).flatMap(parse)
        } catch {
            if case .io(let cause) = error, !cause.meansUnreadable { throw error }
            return nil
        }
    }

    static func parse(_ bytes: [UInt8]) -> Int64? {
        bytes.last == UInt8(ascii: "\n") ? decimal(bytes.dropLast()) : nil
    }

    static func encode(_ number: Int64) -> [UInt8] { Array("\(number)\n".utf8) }
}
