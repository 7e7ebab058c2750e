import Base
import Foundation
import Synchronization
import Testing

@testable import SystemIO

@Suite("The process")
struct ProcessTests {
    @Test("CPU time grows with work, and a thread's is no more than the process's")
    func usage() {
        let before = ProcessUsage.ofThread()
        var random = SeededGenerator(seed: 1)
        var sum: UInt64 = 0
        // Until the kernel's clock has ticked, which it may do before any work was done.
        repeat {
            for _ in 0..<100_000 { sum &+= random.next() }
        } while ProcessUsage.ofThread().cpuSeconds == before.cpuSeconds
        let thread = ProcessUsage.ofThread()
        let process = ProcessUsage.ofProcess()
        #expect(sum != 0)
        #expect(thread.cpuSeconds > before.cpuSeconds)
        #expect(process.cpuSeconds + 0.1 >= thread.cpuSeconds)
        #expect(process.peakResidentByteCount > 1 << 20)
    }

    @Test("The limit of open files is raised to what is allowed")
    func openFiles() throws {
        let limit = try OpenFileLimit.raise()
        var limits = rlimit()
        getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limits)
        #expect(limits.rlim_cur == limits.rlim_max)
        #expect(limit == Int(clamping: limits.rlim_max))
    }

    @Test("The cores of the process are those that the scheduler lets it use")
    func affinity() {
        #expect(Machine.allowedCount("Name:\tdmq\nCpus_allowed:\t3\nCpus_allowed_list:\t0-1\n") == 2)
        #expect(Machine.allowedCount("Cpus_allowed:\t00000000,00000001,f0000000\n") == 5)
        #expect(Machine.allowedCount("Cpus_allowed:\t0\n") == nil && Machine.allowedCount("") == nil)
        #expect((1...ProcessInfo.processInfo.processorCount).contains(Machine.coreCount))
    }

    @Test(
        "The quota of a control group is found as containers have it",
        arguments: [
            // In a container with a namespace of its own, version 2.
            (
                "0::/", "30 23 0:26 / /sys/fs/cgroup ro - cgroup2 cgroup rw",
                ["/sys/fs/cgroup/cpu.max": "150000 100000"], 2
            ),
            // A service of systemd; the group above allows less.
            (
                "0::/system.slice/dmq.service",
                "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw",
                [
                    "/sys/fs/cgroup/system.slice/dmq.service/cpu.max": "400000 100000",
                    "/sys/fs/cgroup/system.slice/cpu.max": "300000 100000",
                ], 3
            ),
            (
                "0::/a", "30 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw",
                ["/sys/fs/cgroup/a/cpu.max": "max 100000"], nil
            ),
            // Version 1, where a container sees the path from outside.
            (
                "4:memory:/docker/x\n3:cpu,cpuacct:/docker/x\n0::/docker/x",
                """
                40 32 0:33 /docker/x /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory
                41 32 0:34 /docker/x /sys/fs/cgroup/cpu,cpuacct ro master:11 - cgroup cgroup rw,cpu,cpuacct
                """,
                [
                    "/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us": "50000\n",
                    "/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us": "100000\n",
                ], 1
            ),
            (
                "3:cpu:/", "41 32 0:34 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu",
                [
                    "/sys/fs/cgroup/cpu/cpu.cfs_quota_us": "-1\n",
                    "/sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n",
                ], nil
            ),
            ("", "", [:], nil), ("x\n0::", "a - cgroup2", [:], nil),
        ] as [(String, String, [String: String], Int?)])
    func quota(groups: String, mounts: String, files: [String: String], coreCount: Int?) {
        let found = CPUQuota.strictest(of: ControlGroups(groups: groups, mounts: mounts) { files[$0] ?? "" })
        #expect(found?.coreCount == coreCount)
    }

    @Test("The strictest limit on memory is found in both versions of control groups")
    func memoryLimit() {
        func limit(_ groups: String, _ files: [String: String]) -> Int? {
            let mounts =
                "30 23 0:26 / /two rw - cgroup2 cgroup2 rw\n40 32 0:33 /x /one ro - cgroup cgroup rw,memory"
            return ControlGroups(groups: groups, mounts: mounts) { files[$0] ?? "" }.memoryByteCount
        }
        #expect(limit("0::/a", ["/two/a/memory.max": "max\n"]) == nil)
        #expect(limit("0::/a/b", ["/two/a/b/memory.max": "900\n", "/two/a/memory.max": "800\n"]) == 800)
        #expect(limit("0::/", ["/two/memory.max": "900\n", "/two/memory.high": "700\n"]) == 700)
        #expect(limit("4:memory:/x", ["/one/memory.limit_in_bytes": "600\n"]) == 600)
        #expect((1 << 28...Int(ProcessInfo.processInfo.physicalMemory)).contains(Machine.memoryByteCount))
    }

    @Test("The page cache has what the machine or the tightest control group leaves to it")
    func pageCacheSize() {
        let nineKibibytes = "MemFree:   2 kB\nMemAvailable:   9 kB\n"
        func size(_ groups: String, _ files: [String: String], machine: String = nineKibibytes) -> [Int]? {
            let mounts =
                "30 23 0:26 / /two rw - cgroup2 cgroup2 rw\n40 32 0:33 / /one ro - cgroup cgroup rw,memory"
            let found = PageCacheSize(
                machine: machine, groups: ControlGroups(groups: groups, mounts: mounts) { files[$0] ?? "" })
            return found.map { [$0.byteCount, $0.freeByteCount] }
        }
        #expect(size("0::/a", [:], machine: "") == nil)
        #expect(
            size("0::/a", ["/two/a/memory.max": "max\n", "/two/a/memory.current": "5\n"]) == [9216, 2048])
        var files = [
            "/two/a/b/memory.max": "900\n", "/two/a/b/memory.current": "600\n",
            "/two/a/b/memory.stat": "anon 100\nfile 500\ninactive_file 300\nactive_file 150\n",
        ]
        #expect(size("0::/a/b", files) == [750, 300])
        #expect(size("0::/a/b", files, machine: "MemFree: 0 kB\nMemAvailable: 9 kB\n") == [750, 0])
        // Other processes take most of the larger limit of the group above.
        files.merge(["/two/a/memory.high": "2000\n", "/two/a/memory.current": "1800\n"]) { $1 }
        #expect(size("0::/a/b", files) == [200, 200])
        files = [
            "/one/memory.limit_in_bytes": "9223372036854771712\n", "/one/x/memory.limit_in_bytes": "600\n",
            "/one/x/memory.usage_in_bytes": "500\n",
            "/one/x/memory.stat": "active_file 1\ntotal_inactive_file 300\ntotal_active_file 100\n",
        ]
        #expect(size("4:memory:/x", files) == [500, 100])
        #expect((1...Machine.memoryByteCount).contains(Machine.pageCacheSize.byteCount))
    }

    @Test("The kernel says how many mappings a process may have")
    func mappings() throws { #expect(try #require(MappingLimit.current()) >= 1024) }

    @Test(
        "Times are written as ISO 8601 has them",
        arguments: [
            (0, "1970-01-01T00:00:00.000Z"), (951_782_399_999, "2000-02-28T23:59:59.999Z"),
            (951_782_400_000, "2000-02-29T00:00:00.000Z"), (4_102_444_800_007, "2100-01-01T00:00:00.007Z"),
            (-1, "1969-12-31T23:59:59.999Z"),
        ] as [(Int64, String)])
    func timeText(_ milliseconds: Int64, _ text: String) {
        #expect(StandardErrorLog.text(ofMilliseconds: milliseconds) == text)
    }

    @Test("Times are written as Foundation does")
    func timeTextAgainstFoundation() {
        let formatter = ISO8601DateFormatter()
        var random = SeededGenerator(seed: 3)
        for _ in 0..<1000 {
            let second = Int64.random(in: 0...4_000_000_000, using: &random)
            let expected =
                formatter.string(from: Date(timeIntervalSince1970: Double(second))).dropLast() + ".042Z"
            #expect(StandardErrorLog.text(ofMilliseconds: second * 1000 + 42) == expected)
        }
    }

    @Test("Output goes to the standard streams, log lines with their time to the standard error")
    func streams() async throws {
        let result = await #expect(
            processExitsWith: .success, observing: [\.standardOutputContent, \.standardErrorContent]
        ) {
            try StandardStream.output.write("first\n")
            try StandardStream.output.write(IOBuffer(copying: Array("second\nrest".utf8)), byteCount: 7)
            let log = Logger(component: "test", sink: StandardErrorLog())
            log.log(.info, "something happened", [LogField("path", "/a b")])
        }
        let output = String(decoding: try #require(result).standardOutputContent, as: UTF8.self)
        #expect(output.contains("first\nsecond\n"))
        let error = String(decoding: try #require(result).standardErrorContent, as: UTF8.self)
        #expect(error.hasPrefix("time=20"))
        #expect(error.hasSuffix("Z level=info component=test event=\"something happened\" path=\"/a b\"\n"))
    }
}
