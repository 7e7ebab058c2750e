internal import Base
internal import SystemIO
internal import TextFormats

/// What a process knows about its machine, for a bug report.
///
/// It reads only the files that are listed here. The command line, the environment and the sources of mounts
/// are left out, because they may have passwords.
public struct MachineFacts: Sendable {
    private static let kernelFiles = [
        "/proc/version", "/proc/uptime", "/proc/loadavg", "/proc/meminfo", "/proc/pressure/cpu",
        "/proc/pressure/io", "/proc/pressure/memory", "/proc/self/limits", "/proc/self/io",
        "/proc/net/sockstat", "/proc/sys/fs/file-nr", "/proc/sys/kernel/io_uring_disabled",
        "/proc/sys/net/core/rmem_max", "/proc/sys/net/core/somaxconn", "/proc/sys/net/core/wmem_max",
        "/proc/sys/net/ipv4/tcp_rmem", "/proc/sys/net/ipv4/tcp_wmem", "/proc/sys/vm/dirty_background_ratio",
        "/proc/sys/vm/dirty_ratio", "/proc/sys/vm/max_map_count", "/proc/sys/vm/overcommit_memory",
        "/proc/sys/vm/swappiness", "/sys/kernel/mm/transparent_hugepage/enabled",
        "/sys/devices/system/clocksource/clocksource0/current_clocksource",
    ]
    /// Enough for the mounts of a crowded container host.
    private static let maximumFileByteCount = 4 << 20

    /// Only a node sets these: its I/O back end, its number of lanes, and its log directories.
    public var backEnd: String?
    public var laneCount: Int?
    public var directories: [String] = []

    public init() {}

    /// Reads the facts. Not on a lane: resolving a directory may wait for its disk.
    public func json() -> [UInt8] {
        var json = JSONText()
        json.object { json in
            json.field("version", Release.version)
            json.field("hostName", Machine.hostName)
            json.field("time", CalendarTime.text(ofMilliseconds: SystemClock().wallClockMilliseconds()))
            json.field("kernel", Self.lines(of: "/proc/sys/kernel/osrelease").first)
            json.field("system", Self.value(of: "PRETTY_NAME", in: "/etc/os-release"))
            json.field("architecture", Self.architecture)
            json.field("processor", Self.value(of: "model name", in: "/proc/cpuinfo"))
            json.field("cores", Machine.coreCount)
            json.field("memoryBytes", Machine.memoryByteCount)
            json.field("openFileLimit", try? OpenFileLimit.current())
            json.field("backEnd", backEnd)
            json.field("lanes", laneCount)
            json.array("directories") { json in
                let mounts = Self.lines(of: "/proc/self/mounts").compactMap { Mount($0) }
                for path in directories { json.object { Self.write(path, among: mounts, &$0) } }
            }
            json.object("files") { json in
                for path in Self.kernelFiles {
                    json.array(path) { json in for line in Self.lines(of: path) { json.value(line) } }
                }
            }
        }
        return json.bytes + [0x0A]
    }

    private static var architecture: String {
        #if arch(arm64)
        "arm64"
        #else
        "x86_64"
        #endif
    }

    /// Empty where the file is missing or closed to this process.
    private static func lines(of path: String) -> [String] {
        let bytes = (try? WholeFile.read(path, maximumByteCount: maximumFileByteCount)) ?? []
        return bytes.split(separator: 0x0A).map { String(decoding: $0, as: UTF8.self) }
    }

    /// From the first line of the form `NAME="VALUE"` or `NAME : VALUE`.
    private static func value(of name: String, in path: String) -> String? {
        lines(of: path).first { $0.hasPrefix(name) }.map { line in
            String(line.dropFirst(name.count).drop { " \t:=".contains($0) }.filter { $0 != "\"" })
        }
    }

    /// A line of `/proc/self/mounts`; see fstab(5).
    private struct Mount {
        let point: String
        let type: String
        let options: String

        init?(_ line: String) {
            let fields = line.split(separator: " ").map(String.init)
            guard fields.count > 3 else { return nil }
            (point, type) = (fields[1].replacing("\\040", with: " "), fields[2])
            // Network file systems have the names of users and of keys among their options.
            options = fields[3].split(separator: ",").filter { option in
                !["user", "pass", "secret", "key", "name"].contains { option.contains($0) }
            }.joined(separator: ",")
        }

        func holds(_ path: String) -> Bool { point == "/" || (path + "/").hasPrefix(point + "/") }
    }

    private static func write(_ path: String, among mounts: [Mount], _ json: inout JSONText) {
        let resolved = PosixFileSystem.resolvedPath(path) ?? path
        // A later mount hides the earlier ones at the same point.
        let mount = mounts.reversed().filter { $0.holds(resolved) }.max { $0.point.count < $1.point.count }
        json.field("path", path)
        json.field("mountPoint", mount?.point)
        json.field("fileSystem", mount?.type)
        json.field("options", mount?.options)
    }
}
