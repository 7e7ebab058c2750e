/// How much CPU time a control group allows: `quota` of every `period`, in microseconds.
struct CPUQuota: Equatable {
    let quota: Int
    let period: Int

    /// One and a half cores are two threads.
    var coreCount: Int { max((quota + period - 1) / period, 1) }

    /// The strictest limit of the process's control groups; nil where there is none.
    static func ofProcess() -> CPUQuota? {
        strictest(
            groups: KernelText.content(of: "/proc/self/cgroup"),
            mounts: KernelText.content(of: "/proc/self/mountinfo"), read: KernelText.content)
    }

    /// - Parameters:
    ///   - groups: `/proc/self/cgroup`, of which each line is `ID:CONTROLLERS:PATH`; see cgroups(7).
    ///   - mounts: `/proc/self/mountinfo`; see proc_pid_mountinfo(5).
    ///   - read: the content of a file, empty where it is missing.
    static func strictest(groups: String, mounts: String, read: (String) -> String) -> CPUQuota? {
        var found: [CPUQuota] = []
        for line in groups.split(separator: "\n") {
            let parts = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard parts.count == 3 else { continue }
            let isVersion2 = parts[0] == "0" && parts[1].isEmpty
            guard isVersion2 || parts[1].split(separator: ",").contains("cpu"),
                let mount = mount(in: mounts, isVersion2: isVersion2)
            else { continue }
            // A container may see the path from outside; then its own group is the root of what is mounted.
            var path = parts[2].hasPrefix(mount.root) ? String(parts[2].dropFirst(mount.root.count)) : ""
            // The limits of all groups above hold as well.
            while true {
                let folder = mount.point + (path.hasPrefix("/") || path.isEmpty ? path : "/" + path)
                if let quota = isVersion2 ? version2(folder, read) : version1(folder, read) {
                    found.append(quota)
                }
                guard let slash = path.lastIndex(of: "/") else { break }
                path = String(path[..<slash])
            }
        }
        return found.min { $0.quota * $1.period < $1.quota * $0.period }
    }

    /// Where the hierarchy with the CPU controller is mounted, and which of its groups is seen there as the
    /// root.
    private static func mount(in mounts: String, isVersion2: Bool) -> (root: String, point: String)? {
        for line in mounts.split(separator: "\n") {
            guard let separator = line.firstRange(of: " - ") else { continue }
            let before = line[..<separator.lowerBound].split(separator: " ")
            let after = line[separator.upperBound...].split(separator: " ")
            guard before.count > 4, after.count > 2 else { continue }
            let isWanted =
                isVersion2
                ? after[0] == "cgroup2"
                : after[0] == "cgroup" && after[2].split(separator: ",").contains("cpu")
            if isWanted { return (before[3] == "/" ? "" : String(before[3]), String(before[4])) }
        }
        return nil
    }

    /// `cpu.max` has `QUOTA PERIOD`, or `max PERIOD` without a limit.
    private static func version2(_ folder: String, _ read: (String) -> String) -> CPUQuota? {
        let words = read(folder + "/cpu.max").split { $0 == " " || $0 == "\n" }
        return words.count == 2 ? CPUQuota(words[0], words[1]) : nil
    }

    /// The quota is -1 without a limit.
    private static func version1(_ folder: String, _ read: (String) -> String) -> CPUQuota? {
        CPUQuota(
            read(folder + "/cpu.cfs_quota_us").prefix { $0 != "\n" },
            read(folder + "/cpu.cfs_period_us").prefix { $0 != "\n" })
    }

    private init?(_ quota: Substring, _ period: Substring) {
        guard let quota = Int(quota), let period = Int(period), quota > 0, period > 0, quota < 1 << 40,
            period < 1 << 20
        else { return nil }
        self.init(quota: quota, period: period)
    }

    init(quota: Int, period: Int) {
        self.quota = quota
        self.period = period
    }
}
