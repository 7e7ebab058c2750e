import Testing

@testable import SystemIO

@Suite("The write limit of a control group")
struct WriteLimitTests {
    private let files = [
        "8:0 rbps=max wbps=1 riops=max wiops=1\n8:16 rbps=5 wbps=4096000 riops=5 wiops=max\n", "",
        "8:16 rbps=max wbps=1024000 riops=max wiops=100\n",
    ]

    private func time(disk: String, requests: Int, sectors: Int) -> Duration {
        func counters(_ requests: Int, _ sectors: Int) -> DiskCounters {
            DiskCounters(statistics: "8 16 sdb 7 0 7 0 \(requests) 0 \(sectors) 0 0 0 0", device: 8 << 8 | 16)
        }
        var later = counters(50 + requests, 50 + sectors)
        later.writeLimit = WriteLimit(files: files, disk: disk)
        return later.timeAtWriteLimit(since: counters(50, 50))
    }

    @Test("the strictest limit of all groups on the disk's bytes or requests decides")
    func strictest() {
        #expect(time(disk: "8:16", requests: 1, sectors: 4000) == .seconds(2))
        #expect(time(disk: "8:16", requests: 300, sectors: 4000) == .seconds(3))
    }

    @Test("the limits of other disks do not count")
    func otherDisk() { #expect(time(disk: "8:1", requests: 300, sectors: 4000) == .zero) }
}
