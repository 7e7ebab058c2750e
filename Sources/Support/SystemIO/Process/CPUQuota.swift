/// How much CPU time a control group allows: `quota` of every `period`, in microseconds.
struct CPUQuota: Equatable {
    let quota: Int
    let period: Int

    /// One and a half cores are two threads.
    var coreCount: Int { max((quota + period - 1) / period, 1) }

    /// The strictest limit of the control groups; nil where there is none.
    static func strictest(of groups: ControlGroups) -> CPUQuota? {
        groups.folders(of: "cpu")
            .compactMap { $0.isVersion2 ? version2($0.path, groups.read) : version1($0.path, groups.read) }
            .min { $0.quota * $1.period < $1.quota * $0.period }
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
