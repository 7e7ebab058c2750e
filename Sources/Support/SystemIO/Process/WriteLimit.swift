/// The limit that `io.max` of cgroup v2 puts on this process's writes to one disk.
struct WriteLimit: Equatable {
    /// Per second; nil without a limit.
    private(set) var byteCount: UInt64?
    private(set) var requestCount: UInt64?

    /// The strictest limits in the `io.max` files of a control group and the groups above it.
    /// - Parameter disk: its `MAJOR:MINOR`.
    init(files: [String], disk: String) {
        for line in files.flatMap({ $0.split(separator: "\n") }) {
            let words = line.split(separator: " ")
            guard words.first == disk[...] else { continue }
            func lower(_ limit: UInt64?, _ key: String) -> UInt64? {
                let value = words.first { $0.hasPrefix(key) }.flatMap { UInt64($0.dropFirst(key.count)) }
                return [limit, value].compactMap(\.self).min()
            }
            (byteCount, requestCount) = (lower(byteCount, "wbps="), lower(requestCount, "wiops="))
        }
    }

    /// Returns a function that reads the present limit, which an operator may change at any time.
    static func reader(device: UInt64) -> @Sendable () -> WriteLimit {
        let paths = ControlGroups.ofProcess().folders(of: "io").filter(\.isVersion2).map {
            $0.path + "/io.max"
        }
        let (major, minor) = DiskCounters.numbers(of: device)
        // Limits are set on whole disks, not on partitions.
        let folder = "/sys/dev/block/\(major):\(minor)"
        let isPartition = !KernelText.content(of: folder + "/partition").isEmpty
        let disk =
            isPartition
            ? String(KernelText.content(of: folder + "/../dev").prefix { $0 != "\n" }) : "\(major):\(minor)"
        return { WriteLimit(files: paths.map(KernelText.content), disk: disk) }
    }

    /// The least time that the limit allows for these writes; zero without a limit.
    func duration(byteCount bytes: UInt64, requestCount requests: UInt64) -> Duration {
        func seconds(_ count: UInt64, _ limit: UInt64?) -> Double {
            limit.map { Double(count) / Double(max($0, 1)) } ?? 0
        }
        return .seconds(max(seconds(bytes, byteCount), seconds(requests, requestCount)))
    }
}
