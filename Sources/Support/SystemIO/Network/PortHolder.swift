internal import Base
internal import Glibc

/// Finds the process that listens on a port, for error messages. Reads /proc as far as permissions allow.
public enum PortHolder {
    /// - Returns: such as `process 1234 (java)`; nil when it cannot be found out.
    public static func describe(port: UInt16) -> String? {
        let inodes = listeningInodes(port)
        if inodes.isEmpty { return nil }
        let links = Set(inodes.map { "socket:[\($0)]" })
        for process in names(in: "/proc") where process.utf8.allSatisfy({ $0 >= 0x30 && $0 <= 0x39 }) {
            for descriptor in names(in: "/proc/\(process)/fd")
            where links.contains(target(of: "/proc/\(process)/fd/\(descriptor)") ?? "") {
                let name = KernelText.content(of: "/proc/\(process)/comm").split(separator: "\n").first ?? "?"
                return "process \(process) (\(name))"
            }
        }
        return nil
    }

    /// Inodes of the sockets that listen on `port`, from lines such as
    /// `0: 0100007F:2384 00000000:0000 0A ... inode`.
    private static func listeningInodes(_ port: UInt16) -> [Substring] {
        let suffix = ":" + Hexadecimal.padded(port, uppercase: true)
        return ["/proc/net/tcp", "/proc/net/tcp6"].flatMap { path in
            KernelText.content(of: path).split(separator: "\n").compactMap { line -> Substring? in
                let fields = line.split(separator: " ")
                guard fields.count > 9, fields[1].hasSuffix(suffix), fields[3] == "0A" else { return nil }
                return fields[9]
            }
        }
    }

    private static func names(in path: String) -> [String] {
        guard let directory = opendir(path) else { return [] }
        defer { closedir(directory) }
        var result: [String] = []
        while let entry = readdir(directory) {
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
                String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != "." && name != ".." { result.append(name) }
        }
        return result
    }

    private static func target(of path: String) -> String? {
        withUnsafeTemporaryAllocation(byteCount: 256, alignment: 1) { room in
            guard let target = room.assumingMemoryBound(to: CChar.self).baseAddress else { return nil }
            let count = readlink(path, target, room.count)
            return count > 0 ? String(decoding: room[0..<count], as: UTF8.self) : nil
        }
    }
}
