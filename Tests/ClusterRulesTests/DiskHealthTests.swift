import ClusterRules
import Testing

@Suite("The health of a disk")
struct DiskHealthTests {
    /// A disk under constant requests, observed as `DiskMonitor` does. Times are in milliseconds.
    private struct Disk {
        var health = DiskHealth(timeout: .seconds(5))
        var now = 0
        /// The bytes per second that the control group may write.
        var writeLimit: Double?
        /// Each change of the verdict.
        private(set) var changes: [(time: Int, trouble: DiskTrouble?)] = []
        private(set) var probeCount = 0
        private var probeStart: Int?

        var troubles: [DiskTrouble?] { changes.map { $0.trouble } }

        /// - Parameters:
        ///   - end: when a probe that begins at a time completes.
        ///   - bytes: what the device completes in the interval that ends at a time.
        mutating func run(
            _ milliseconds: Int, step: Int = 250, isOverdue: Bool? = nil, bytes: (Int) -> UInt64 = { _ in 0 },
            end: (Int) -> Int = { $0 + 1 }
        ) {
            for _ in 0..<milliseconds / step {
                now += step
                var observation = DiskHealth.Observation()
                observation.isOverdue = isOverdue ?? (end(now - step) > now)
                observation.probe = probeStart.map { end($0) > now ? .waiting : .completed } ?? .none
                observation.byteCount = bytes(now)
                if let writeLimit { observation.timeAtWriteLimit = .seconds(Double(bytes(now)) / writeLimit) }
                let before = health.trouble
                health.observe(observation, now: .milliseconds(now))
                if health.trouble != before { changes.append((time: now, trouble: health.trouble)) }
                if observation.probe == .waiting { continue }
                probeStart = health.wantsProbe ? now : nil
                if health.wantsProbe { probeCount += 1 }
            }
        }

        mutating func stall(_ milliseconds: Int) {
            let end = now + milliseconds
            run(milliseconds, end: { max($0 + 1, end) })
        }
    }

    @Test("a disk that keeps up is never probed")
    func well() {
        var disk = Disk()
        disk.run(600_000)
        #expect(disk.changes.isEmpty && disk.probeCount == 0)
    }

    @Test("a hang is found within six seconds, and ends after ten seconds of prompt probes")
    func hang() {
        var disk = Disk()
        disk.stall(60_000)
        #expect(disk.changes[0].trouble == .hanging && disk.changes[0].time <= 6000)
        disk.run(20_000, isOverdue: false)
        #expect(disk.troubles == [.hanging, .slow, nil])
        #expect(disk.changes.last?.time == 69_750)
    }

    @Test("one stall of four seconds is forgiven, also every minute; two in a row are not")
    func stalls() {
        var disk = Disk()
        for _ in 0..<10 {
            disk.stall(4000)
            disk.run(56_000)
        }
        #expect(disk.changes.isEmpty)
        disk.stall(4000)
        disk.run(1000)
        disk.stall(4000)
        #expect(disk.troubles == [.slow])
    }

    @Test("a disk that takes a second for each sync is slow until it is prompt again")
    func slow() {
        var disk = Disk()
        disk.run(600_000, end: { $0 + 1010 })
        #expect(disk.troubles == [.slow] && disk.changes[0].time < 10_000)
        disk.run(12_000)
        #expect(disk.troubles == [.slow, nil])
    }

    @Test("a disk that stalls every 20 seconds does not come back between the stalls for long")
    func relapses() {
        var disk = Disk()
        for _ in 0..<180 {
            disk.stall(4000)
            disk.run(16_000)
        }
        #expect(disk.troubles == [.slow, nil, .slow])
    }

    @Test("a saturated disk is well, also if it is throttled in bursts", arguments: [250, 1000])
    func saturated(burstPeriod: Int) {
        var disk = Disk()
        disk.run(600_000, bytes: { $0 % burstPeriod == 0 ? 30 << 20 : 0 }, end: { $0 + 8000 })
        #expect(disk.changes.isEmpty && disk.probeCount > 0)
    }

    @Test("a probe that never completes is a hang, even if the device works for others")
    func frozenFileSystem() {
        var disk = Disk()
        disk.run(31_000, bytes: { _ in 30 << 20 }, end: { _ in .max })
        #expect(disk.troubles == [.hanging])
    }

    @Test("a disk at the write limit of the control group is well", arguments: [1, 9], [250, 2000])
    func limited(mebibytes: Int, burstPeriod: Int) {
        var disk = Disk()
        disk.writeLimit = Double(mebibytes << 20)
        let burst = UInt64((mebibytes << 20) * burstPeriod / 1000)
        disk.run(600_000, bytes: { $0 % burstPeriod == 0 ? burst : 0 }, end: { $0 + 120_000 })
        #expect(disk.changes.isEmpty && disk.probeCount > 0)
    }

    @Test(
        "a limit hides no hang: of the device, of the file system, or while others write at that rate",
        arguments: [(0, 6000), (5, 31_000), (30, 601_000)])
    func hangWithLimit(mebibytes: Int, milliseconds: Int) {
        var disk = Disk()
        disk.writeLimit = Double(30 << 20)
        disk.run(milliseconds, bytes: { _ in UInt64(mebibytes << 18) }, end: { _ in .max })
        #expect(disk.troubles == [.hanging])
    }

    @Test("a long sync of a log is no trouble while probes are prompt")
    func longCheckpoint() {
        var disk = Disk()
        disk.run(120_000, isOverdue: true)
        #expect(disk.changes.isEmpty && disk.probeCount > 0)
    }

    @Test("time in which the process stands still is not the disk's")
    func paused() {
        var disk = Disk()
        for _ in 0..<50 {
            disk.run(500, isOverdue: true)
            disk.run(10_000, step: 10_000, isOverdue: true, end: { _ in .max })
        }
        #expect(disk.changes.isEmpty)
    }

    @Test("a controller that is elected again resigns after growing pauses")
    func resignations() {
        var pace = ResignationPace(firstPause: .seconds(10))
        let times = (0..<100).filter { pace.takeTurn(now: .seconds($0)) }
        #expect(times == [0, 10, 30, 70])
        pace.reset()
        let resignsAgain = pace.takeTurn(now: .seconds(100))
        #expect(resignsAgain)
    }

    @Test("the trouble that a broker reports is a problem beside those of its space")
    func problems() {
        func problems(_ trouble: DiskTrouble, free: Int64 = 500 << 20) -> [DirectoryProblem] {
            DirectoryProblem.all(
                isOffline: false, freeByteCount: free, totalByteCount: 1000 << 20, reserveByteCount: 0,
                lostRecordCount: 0, trouble: trouble)
        }
        #expect(problems(.slow) == [.slow])
        #expect(problems(.hanging, free: 0) == [.hanging, .full(freeByteCount: 0)])
        #expect(problems(.full) == [.full(freeByteCount: 500 << 20)])
    }
}
