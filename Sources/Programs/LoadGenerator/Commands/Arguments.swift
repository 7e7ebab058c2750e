import Base
internal import CommandSupport
import SystemIO

/// The name of a file without its folder and its extension.
func baseName(of path: String) -> String {
    let name = path.split(separator: "/").last ?? ""
    return String(name[..<(name.dropFirst().lastIndex(of: ".") ?? name.endIndex)])
}

/// Reads a file that an option or an argument names.
func readInput(_ path: String, maximumByteCount: Int = SmallFile.maximumByteCount) throws -> [UInt8] {
    do {
        return try SmallFile.read(path, maximumByteCount: maximumByteCount)
    } catch {
        throw LoadError.input((error as? IOError).map { "\(path): \($0.errno)" } ?? "\(error)")
    }
}

extension Duration {
    /// At most 100 days, so that sums of times cannot overflow.
    package var nanoseconds: UInt64 {
        min(UInt64(clamping: wholeNanoseconds), .nanoseconds(seconds: 100 * 86_400))
    }
}
