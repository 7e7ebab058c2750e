internal import Base

/// What a disk has completed since the machine started, for all processes: reads and writes together.
public struct DiskCounters: Sendable, Equatable {
    public var byteCount: UInt64
    public var requestCount: UInt64
    /// The time with a request in flight; nil if the device is not listed.
    public var busyMilliseconds: UInt64?

    public init(byteCount: UInt64 = 0, requestCount: UInt64 = 0) {
        self.byteCount = byteCount
        self.requestCount = requestCount
    }

    /// The write requests, flushes and written bytes among them. Linux counts a request that only asks for a
    /// flush as a write too. Nil if the device is not listed.
    public private(set) var writes: Writes?

    /// See `writes`.
    public struct Writes: Sendable, Equatable {
        public let requestCount: UInt64
        /// 0 before Linux 5.5.
        public let flushCount: UInt64
        public let byteCount: UInt64
    }

    /// The limit of this process's control group at the time of the reading.
    var writeLimit: WriteLimit?

    /// The least time that the control group's `io.max` allows for the writes since an earlier reading; zero
    /// without a limit. If that is about the time between the readings, the disk works at the limit.
    public func timeAtWriteLimit(since earlier: DiskCounters) -> Duration {
        guard let writeLimit, let writes, let before = earlier.writes else { return .zero }
        return writeLimit.duration(
            byteCount: writes.byteCount.subtractingSaturated(before.byteCount),
            requestCount: writes.requestCount.subtractingSaturated(before.requestCount))
    }

    static func numbers(of device: UInt64) -> (major: UInt64, minor: UInt64) {
        ((device >> 8) & 0xFFF, (device & 0xFF) | ((device >> 12) & 0xF_FF00))
    }

    /// Finds a device in the text of /proc/diskstats. File systems such as overlayfs, btrfs and ZFS have a
    /// device number that is not listed: they get the sum of all disks, which includes theirs.
    init(statistics: String, device: UInt64) {
        self.init()
        let (major, minor) = Self.numbers(of: device)
        for line in statistics.split(separator: "\n") {
            let fields = line.split(separator: " ").prefix(19).map { UInt64($0) ?? 0 }
            guard fields.count >= 10 else { continue }
            let bytes = fields[5].addingSaturated(fields[9]).multipliedSaturated(by: Self.sectorByteCount)
            let requests = fields[3].addingSaturated(fields[7])
            if fields[0] == major && fields[1] == minor {
                self = DiskCounters(byteCount: bytes, requestCount: requests)
                busyMilliseconds = fields.count > 12 ? fields[12] : nil
                writes = Writes(
                    requestCount: fields[7], flushCount: fields.count > 18 ? fields[18] : 0,
                    byteCount: fields[9].multipliedSaturated(by: Self.sectorByteCount))
                return
            }
            byteCount = byteCount.addingSaturated(bytes)
            requestCount = requestCount.addingSaturated(requests)
        }
    }

    /// The unit of /proc/diskstats, whatever the device's own sector size.
    private static let sectorByteCount: UInt64 = 512
}
