import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Frames that are written side by side")
struct FrameOverlapTests {
    private let node: JournalFixture
    private let journal: Journal

    init() throws {
        node = try JournalFixture()
        node.manager.store.noteRegistration(brokerEpoch: 7)
        try node.acknowledge("a")
        journal = node.lane.journals[0].shared
    }

    /// Takes the frame with `text`, as a thread of the journal would.
    private func begin(_ text: String) throws -> any DiskJob {
        try node.append(text, to: node.logs[0])
        node.lane.flush()
        node.disk.clock.advance(nanoseconds: 5_000_000)
        var frame: (any DiskJob)?
        if case .job(let job) = journal.takeJob() { frame = job }
        return try #require(frame)
    }

    private func end(_ frame: any DiskJob) {
        frame.perform()
        journal.finish(frame)
        node.settle()
    }

    @Test("a frame counts only when the earlier ones are durable too")
    func order() throws {
        let (first, second) = (try begin("b"), try begin("c"))
        end(second)
        #expect(node.logs[0].syncedEndOffset == Offset(2))
        end(first)
        #expect(node.logs[0].syncedEndOffset == Offset(4))
    }

    @Test(
        "a frame that a later one has overtaken is torn; one that was durable is damaged",
        arguments: [false, true])
    func tornOrDamaged(isDamaged: Bool) throws {
        _ = try begin("b")
        end(try begin("c"))
        node.crash()
        let frames = try node.journalContents().frames
        try #require(frames.map(\.sequence) == [1, 3])
        if isDamaged {
            node.disk.flipBits(of: JournalFixture.journalPath, at: frames[0].position + 60, mask: [1])
        }
        try node.start()
        #expect(node.manager.store.lastBrokerEpoch == (isDamaged ? nil : 7))
        if !isDamaged { #expect(try node.texts() == ["first", "a"] && node.logs[0].damage.isEmpty) }
    }

    @Test("behind a frame that has found the disk full, the segment is synced before anything counts")
    func fullDisk() throws {
        let (first, second) = (try begin("b"), try begin("c"))
        end(second)
        node.disk.install(DiskFaultPlan([DiskFault([.write], trigger: .nth(1), effect: .fail(.noSpace))]))
        end(first)
        #expect(node.logs[0].syncedEndOffset == Offset(4))
        node.crash()
        try node.start()
        #expect(try node.texts() == ["first", "a", "b", "c"])
    }

    /// The share of overlapping frames under steady load.
    private func overlapShare(writeTime: UInt64, isSerial: Bool) -> Double {
        var pacer = FramePacer(shortestGap: JournalOptions().overlapNanoseconds)
        var flying: [(start: UInt64, end: UInt64, overlaps: Bool)] = []
        var (now, count, overlapCount) = (UInt64(0), 0, 0)
        while count < 5000 {
            if let start = pacer.nextStart(inFlightCount: flying.count), start < flying.first?.end ?? .max {
                now = max(now, start)
                pacer.noteStart(at: now, entryCount: 1)
                let begins = isSerial ? flying.last?.end ?? now : now
                flying.append((now, begins + writeTime, !flying.isEmpty))
            } else {
                let done = flying.removeFirst()
                now = done.end
                pacer.noteEnd(after: done.end - done.start, overlapped: done.overlaps)
                count += 1
                if done.overlaps { overlapCount += 1 }
            }
        }
        return Double(overlapCount) / Double(count)
    }

    @Test("a quick disk rests after a frame with several entries, but a lone producer never waits")
    func rests() {
        func gap(writeTime: UInt64, entryCount: Int) -> UInt64? {
            var pacer = FramePacer(shortestGap: JournalOptions().overlapNanoseconds)
            pacer.noteEnd(after: writeTime, overlapped: false)
            pacer.noteStart(at: 0, entryCount: entryCount)
            return pacer.nextStart(inFlightCount: 0)
        }
        #expect([1, 2, 50].map { gap(writeTime: 100_000, entryCount: $0) } == [0, 200_000, 400_000])
        #expect(gap(writeTime: 4_000_000, entryCount: 50) == 1_000_000)
    }

    @Test("frames overlap only on a disk that is slow and works on several at once")
    func pacing() {
        #expect(overlapShare(writeTime: 4_000_000, isSerial: false) > 0.99)
        #expect(overlapShare(writeTime: 4_000_000, isSerial: true) < 0.02)
        #expect(overlapShare(writeTime: 1_000_000, isSerial: false) == 0)
    }
}
