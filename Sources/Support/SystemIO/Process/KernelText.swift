internal import Glibc

/// What the kernel tells in files of /proc.
enum KernelText {
    /// Enough for some thousand sockets; what is beyond is left out.
    private static let maximumByteCount = 4 << 20

    /// Empty where there is no such file, or the process may not read it.
    static func content(of path: String) -> String {
        let number = open(path, O_RDONLY | O_CLOEXEC)
        if number < 0 { return "" }
        defer { close(number) }
        var bytes: [UInt8] = []
        while bytes.count < maximumByteCount {
            let count = withUnsafeTemporaryAllocation(byteCount: 64 << 10, alignment: 1) { room in
                let count = read(number, room.baseAddress, room.count)
                if count > 0 { bytes.append(contentsOf: room[0..<count]) }
                return count
            }
            if count <= 0 { break }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
