import Base
import RecordFormat

/// Writes private files into an archive in the ustar format of POSIX, compressed with gzip.
///
/// Each file has a header of 512 bytes, and is padded to a multiple of that. Two blocks of zeros end the
/// archive. Numbers are octal digits and a zero byte.
///
/// | position | bytes | field |
/// | ---: | ---: | --- |
/// | 0 | 100 | path |
/// | 100, 108, 116 | 8 each | mode, user, group |
/// | 124, 136 | 12 each | size, time in seconds |
/// | 148 | 8 | sum of the header's bytes, with spaces in this field |
/// | 156 | 1 | `0` for a regular file |
/// | 257 | 8 | `ustar`, a zero byte, `00` |
struct TarArchive {
    private static let blockByteCount = 512

    private let seconds: Int
    private var bytes: [UInt8] = []

    /// - Parameter milliseconds: the time of all files.
    init(milliseconds: Int64) { seconds = Int(clamping: max(milliseconds / 1000, 0)) }

    mutating func add(_ path: String, _ content: [UInt8]) {
        invariant(path.utf8.count <= 100, "the path \(path) is too long for a header")
        var header = [UInt8](repeating: 0, count: Self.blockByteCount)
        func put(_ text: String, at position: Int) {
            header.replaceSubrange(position..<position + text.utf8.count, with: text.utf8)
        }
        func put(_ number: Int, at position: Int, digitCount: Int) {
            let digits = String(number, radix: 8)
            put(String(repeating: "0", count: digitCount - digits.count) + digits + "\0", at: position)
        }
        put(path, at: 0)
        put(0o600, at: 100, digitCount: 7)
        put(0, at: 108, digitCount: 7)
        put(0, at: 116, digitCount: 7)
        put(content.count, at: 124, digitCount: 11)
        put(seconds, at: 136, digitCount: 11)
        put("        0", at: 148)
        put("ustar\u{0}00", at: 257)
        put(header.reduce(0) { $0 + Int($1) }, at: 148, digitCount: 6)
        bytes += header
        bytes += content
        bytes += [UInt8](repeating: 0, count: -content.count & (Self.blockByteCount - 1))
    }

    func compressed() throws -> [UInt8] {
        let whole = bytes + [UInt8](repeating: 0, count: 2 * Self.blockByteCount)
        var writer = ByteWriter()
        try Compressor().compress(whole.span.bytes, codec: .gzip, into: &writer)
        return writer.bytes
    }
}
