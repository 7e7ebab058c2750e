extension Machine {
    /// What the page cache can hold for this process now. Reads files of the kernel.
    public static var pageCacheSize: PageCacheSize {
        PageCacheSize(machine: KernelText.content(of: "/proc/meminfo"), groups: .ofProcess())
            ?? PageCacheSize(byteCount: memoryByteCount)
    }
}

/// The memory that is free or holds cached files: on the machine, and below each limit of a control
/// group. The kernel evicts pages when the smallest of them is used up.
public struct PageCacheSize: Equatable, Sendable {
    public let byteCount: Int
    /// The part that holds nothing yet.
    public let freeByteCount: Int

    public init(byteCount: Int, freeByteCount: Int = 0) {
        (self.byteCount, self.freeByteCount) = (byteCount, freeByteCount)
    }

    /// Nil if the kernel tells neither.
    /// - Parameter machine: the content of `/proc/meminfo`.
    init?(machine: String, groups: ControlGroups) {
        var sizes = groups.folders(of: "memory").compactMap { Self(in: $0, groups) }
        if let available = Self.number(after: "MemAvailable:", in: machine) {
            let free = Self.number(after: "MemFree:", in: machine) ?? 0
            sizes.append(Self(byteCount: available << 10, freeByteCount: free << 10))
        }
        guard let least = sizes.map(\.byteCount).min() else { return nil }
        self.init(byteCount: least, freeByteCount: sizes.map(\.freeByteCount).reduce(least, min))
    }

    /// The group's limit, less what its processes and those of the groups below it use for other purposes.
    private init?(in folder: (path: String, isVersion2: Bool), _ groups: ControlGroups) {
        guard let limit = groups.memoryByteCount(in: folder) else { return nil }
        let (usage, prefix) = folder.isVersion2 ? ("memory.current", "") : ("memory.usage_in_bytes", "total_")
        let statistics = groups.read(folder.path + "/memory.stat")
        let cached = ["active_file", "inactive_file"].reduce(0) {
            $0 + (Self.number(after: prefix + $1, in: statistics) ?? 0)
        }
        let used = groups.number(in: "\(folder.path)/\(usage)") ?? 0
        self.init(byteCount: max(limit - max(used - cached, 0), 0), freeByteCount: max(limit - used, 0))
    }

    /// The second word of the line whose first word is `name`.
    private static func number(after name: String, in text: String) -> Int? {
        let lines = text.split(separator: "\n").lazy.map { $0.split(separator: " ") }
        return lines.first { $0.count > 1 && $0[0] == name }.flatMap { Int($0[1]) }
    }
}
