import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("The scheduler of a disk")
struct DiskSchedulerTests {
    /// Reports rounds of a quarter of a second to a scheduler.
    private final class Device {
        let scheduler: DiskScheduler
        private var counters = DiskCounters()
        private var now: UInt64 = 1 << 40

        init(_ scheduler: DiskScheduler = DiskScheduler(DiskActivity()), firstWaitMilliseconds: UInt64 = 1) {
            self.scheduler = scheduler
            counters.busyMilliseconds = 0
            round(megabytes: 0, requests: 0, waitMilliseconds: firstWaitMilliseconds, isBusy: false)
        }

        func round(megabytes: Double, requests: UInt64, waitMilliseconds: UInt64, isBusy: Bool = true) {
            now += 250_000_000
            counters.byteCount += UInt64(megabytes * 1e6 / 4)
            counters.requestCount += requests / 4
            counters.busyMilliseconds? += isBusy ? 250 : 100
            scheduler.noteWait(nanoseconds: waitMilliseconds * 1_000_000)
            scheduler.review(now: now) { counters }
        }
    }

    /// 100 logs that get 70 MB a second together.
    /// - Returns: how many bypass the journal in each round.
    private func directCounts(_ device: Device, rounds: Int, _ round: (Int, _ direct: Int) -> Void) -> [Int] {
        var logs = (0..<100).map { AppendRate(number: UInt64($0)) }
        return (0..<rounds).map { number in
            for index in logs.indices { logs[index].add(175_000, device.scheduler) }
            let count = logs.count(where: \.bypassesJournal)
            round(number, count)
            return count
        }
    }

    @Test("just enough logs bypass the journal while bytes are short, and all return afterwards")
    func shortOfBytes() {
        let device = Device()
        let counts = directCounts(device, rounds: 300) { number, direct in
            let wanted = (number < 200 ? 140 : 100) - 0.6 * Double(direct)
            device.round(megabytes: min(wanted, 125), requests: 1000, waitMilliseconds: number < 200 ? 30 : 1)
            if number == 5 { #expect(device.scheduler.use?.reachedLimits == [.bytes]) }
        }
        #expect(counts[40..<200].allSatisfy { (25...70).contains($0) }, "\(counts)")
        #expect(counts.last == 0 && device.scheduler.use?.reachedLimits == [])
    }

    @Test("a queue is recognized although it has been there since the first sync")
    func queueFromTheStart() {
        let device = Device(firstWaitMilliseconds: 30)
        for _ in 0..<8 { device.round(megabytes: 125, requests: 1000, waitMilliseconds: 30) }
        #expect(device.scheduler.use?.reachedLimits == [.bytes])
    }

    @Test("a load that just fits with the bypass seldom queues")
    func steady() {
        let device = Device()
        var queuedCount = 0
        _ = directCounts(device, rounds: 420) { number, direct in
            let wanted = 140 - 0.6 * Double(direct)
            if wanted > 125, number >= 20 { queuedCount += 1 }
            device.round(megabytes: min(wanted, 125), requests: 1000, waitMilliseconds: wanted > 125 ? 50 : 1)
        }
        #expect(queuedCount < 40)
    }

    @Test(
        "logs return at the same load if the device gets faster or its queue short", arguments: [false, true])
    func relieved(isQueued: Bool) {
        let device = Device()
        let counts = directCounts(device, rounds: 150) { number, _ in
            device.round(
                megabytes: 125, requests: 1000, waitMilliseconds: number < 20 ? 30 : 8,
                isBusy: number < 20 || isQueued)
        }
        #expect(counts[20] > 25 && counts.last == 0, "\(counts)")
    }

    @Test("the tick is shorter if only busier logs bypass the journal")
    func ticks() {
        let ticks = [0, 100_000, 10_000_000, .max].map { DeviceModel.tickNanoseconds(directRate: $0) }
        #expect(ticks.map { ($0 + 500_000) / 1_000_000 } == [30, 30, 2, 0] && ticks[3] > 0)
    }

    @Test("only small syncs of a log that bypasses the journal wait for the tick", arguments: [2000, 70_000])
    func paced(byteCount: Int) throws {
        let fixture = try JournalFixture(logCount: 2)
        let (lane, busy, quiet) = (fixture.lane, fixture.logs[0], fixture.logs[1])
        let device = Device(busy.directory.scheduler)
        for _ in 0..<10 {
            try fixture.acknowledge(String(repeating: "x", count: 2000))
            device.round(megabytes: 1, requests: 4, waitMilliseconds: 100_000)
        }
        lane.holdsSyncs = true
        try fixture.append(String(repeating: "x", count: byteCount), to: busy)
        try fixture.append("x", to: quiet)
        lane.syncHeld(includingPaced: false)
        fixture.settle()
        #expect(quiet.syncedEndOffset == quiet.logEndOffset && !lane.owesSyncs)
        #expect(lane.owesPacedSyncs == (byteCount == 2000))
        #expect(lane.owesPacedSyncs == (busy.syncedEndOffset < busy.logEndOffset))
        #expect(lane.nextTick(after: 70_000_000) == (byteCount == 2000 ? 90_000_000 : 70_000_000))
        lane.syncHeld()
        fixture.settle()
        #expect(busy.syncedEndOffset == busy.logEndOffset && !lane.owesPacedSyncs)
    }

    @Test("logs keep the journal if only the lanes are busy, or the disk is slow without a queue")
    func noQueue() {
        for (wait, isBusy): (UInt64, Bool) in [(30, false), (2, true)] {
            let device = Device()
            let counts = directCounts(device, rounds: 50) { _, _ in
                device.round(megabytes: 140, requests: 1000, waitMilliseconds: wait, isBusy: isBusy)
            }
            #expect(counts.max() == 0)
        }
    }

    @Test("few logs bypass the journal if that costs throughput")
    func shortOfRequests() {
        let device = Device()
        let counts = directCounts(device, rounds: 100) { _, direct in
            device.round(megabytes: 100 / (1 + Double(direct) / 20), requests: 9000, waitMilliseconds: 30)
        }
        #expect(counts[20...].allSatisfy { $0 < 20 }, "\(counts)")
        #expect(device.scheduler.use?.reachedLimits == [.requests])
    }

    /// The window after ten seconds, if appends wait behind all that exceeds `parallelByteCount`.
    private func window(parallelByteCount: Int, _ kinds: [BackgroundWork] = [.backlog]) -> BackgroundWindow {
        var (window, waits) = (BackgroundWindow(), AppendWaits())
        for now in stride(from: UInt64(1_000_000_000), through: 11_000_000_000, by: 10_000_000) {
            waits.count += 1
            waits.nanoseconds += UInt64(1_000_000 + 8 * max(window.byteCount - parallelByteCount, 0))
            window.update(waits, now: now)
            for kind in kinds { window.noteRequest(of: kind, now: now) }
        }
        return window
    }

    @Test("background work gets what the disk serves without delaying appends")
    func windows() {
        #expect(window(parallelByteCount: 1 << 30).byteCount == BackgroundWindow.largestByteCount)
        #expect((500_000...1_500_000).contains(window(parallelByteCount: 1 << 20).byteCount))
        #expect(window(parallelByteCount: 0).byteCount < 500_000)
    }

    @Test("the kinds that run divide the window")
    func shares() {
        let window = window(parallelByteCount: 1 << 30, [.backlog, .compaction, .upload])
        #expect(window.share(of: .backlog, now: 11_000_000_000) == 2 << 20)
        #expect(window.share(of: .upload, now: 11_000_000_000) == 1 << 20)
        #expect(window.share(of: .upload, now: 12_000_000_000) == 4 << 20)
    }

    @Test(
        "a download is synced in pieces beside appends, and not at all otherwise", arguments: [false, true])
    func downloads(hasAppends: Bool) throws {
        let trace = OperationTrace()
        let (disk, scheduler) = (SimulatedDisk(trace: trace), DiskScheduler(DiskActivity()))
        scheduler.beginPacing(disk.clock) { _ in true }
        if hasAppends { scheduler.noteAppend() }
        let bytes = (0..<600_000).map { UInt8($0 % 251) }
        let file = try disk.mount().open("/chunk", .createNew)
        try scheduler.fill(file, with: BufferSlice(IOBuffer(copying: bytes), 7..<bytes.count), for: .backlog)
        let buffer = IOBuffer(byteCount: bytes.count)
        let count = try file.read(into: buffer, 0..<bytes.count, at: 0)
        #expect([UInt8](copying: buffer.bytes(0..<count)) == Array(bytes[7...]))
        #expect(trace.entries.count { $0.operation == .sync } == (hasAppends ? 3 : 0))
    }

    @Test("a log that leaves the journal and returns keeps all records in a power failure")
    func changeOver() throws {
        let fixture = try JournalFixture()
        let device = Device(fixture.logs[0].directory.scheduler)
        var (texts, usedJournal) = (["first"], [Bool]())
        for number in 0..<100 {
            let before = fixture.statistics.entryCount
            texts.append("\(number)" + String(repeating: "x", count: 2000))
            try fixture.acknowledge(texts[number + 1])
            let isJournaled = fixture.statistics.entryCount > before
            if usedJournal.last != isJournaled { usedJournal.append(isJournaled) }
            device.round(
                megabytes: number < 10 ? 1 : 0.5, requests: 4, waitMilliseconds: 100_000, isBusy: number < 10)
        }
        #expect(usedJournal == [true, false, true])
        fixture.crash()
        try fixture.start()
        #expect(try fixture.texts() == texts)
    }
}
