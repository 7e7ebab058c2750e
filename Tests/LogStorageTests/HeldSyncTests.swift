import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Syncs that a lane holds back")
struct HeldSyncTests {
    private func append(_ count: Int, to log: PartitionLog, durably: Bool = true) throws {
        for _ in 0..<count {
            _ = try log.appendAsLeader(
                TestBatches.batch(), leaderEpoch: LeaderEpoch(0), durably: durably)
        }
    }

    private func wait(_ fixture: LogFixture) {
        while fixture.queue.pendingCount > 0 { fixture.lane.poll(waitNanoseconds: nil) }
    }

    @Test("Appends are written at once, and share one sync when it is let go")
    func shared() throws {
        let fixture = try LogFixture()
        let log = try fixture.open()
        fixture.lane.holdsSyncs = true
        for round in 1...5 {
            try append(2, to: log)
            fixture.lane.flush()
            #expect(log.writtenEndOffset == Offset(Int64(2 * round)))
            #expect(log.syncedEndOffset == .zero)
            #expect(fixture.lane.owesSyncs && fixture.queue.pendingCount == 0)
        }
        fixture.lane.syncHeld()
        #expect(!fixture.lane.owesSyncs && fixture.lane.holdsSyncs)
        #expect(fixture.queue.pendingCount == 1)
        wait(fixture)
        #expect(log.syncedEndOffset == Offset(10))
    }

    @Test("Syncs may be delayed only while all who want them allow it", arguments: [false, true])
    func delay(isRequested: Bool) throws {
        let fixture = try LogFixture()
        let log = try fixture.open()
        fixture.lane.holdsSyncs = true
        func stream() throws {
            _ = try log.appendAsLeader(
                TestBatches.batch(), leaderEpoch: LeaderEpoch(0), options: AppendOptions(mayDelaySync: true),
                durably: true)
            fixture.lane.flush()
        }
        // The second round shows that a sync takes the objection with it.
        for _ in 0..<2 {
            try stream()
            #expect(fixture.lane.owesSyncs && fixture.lane.mayDelaySyncs)
            if isRequested { log.requestSync() } else { try append(1, to: log) }
            try stream()
            #expect(!fixture.lane.mayDelaySyncs)
            fixture.lane.syncHeld()
            wait(fixture)
            #expect(log.syncedEndOffset == log.writtenEndOffset)
        }
    }

    @Test("What comes while a sync is under way is held back when that has ended, and lost to nobody")
    func following() throws {
        let fixture = try LogFixture()
        let log = try fixture.open()
        fixture.lane.holdsSyncs = true
        try append(1, to: log)
        fixture.lane.flush()
        fixture.lane.syncHeld()
        try append(1, to: log)
        fixture.lane.flush()
        // Nothing to hold: the next sync could not begin yet.
        #expect(!fixture.lane.owesSyncs)
        wait(fixture)
        #expect(log.syncedEndOffset == Offset(1))
        #expect(fixture.lane.owesSyncs && fixture.queue.pendingCount == 0)
        fixture.lane.syncHeld()
        wait(fixture)
        #expect(log.syncedEndOffset == Offset(2))
    }

    @Test("An append that wants no sync leaves none to be owed")
    func relaxed() throws {
        let fixture = try LogFixture()
        let log = try fixture.open()
        fixture.lane.holdsSyncs = true
        try append(3, to: log, durably: false)
        fixture.lane.flush()
        #expect(log.writtenEndOffset == Offset(3) && !fixture.lane.owesSyncs)
        log.requestSync()
        fixture.lane.flush()
        #expect(fixture.lane.owesSyncs)
    }

    @Test("A roll, a sync at once and a close leave out nothing that was held back")
    func finished() throws {
        let fixture = try LogFixture()
        let log = try fixture.open()
        fixture.lane.holdsSyncs = true
        try append(2, to: log)
        fixture.lane.flush()
        try log.syncNow()
        #expect(log.syncedEndOffset == Offset(2))
        try append(1, to: log)
        fixture.lane.flush()
        try log.roll()
        wait(fixture)
        #expect(log.syncedEndOffset == Offset(3))
        try append(1, to: log)
        fixture.lane.flush()
        #expect(try log.close().recoveryPoint == Offset(4))
        fixture.lane.flush()
        #expect(!fixture.lane.owesSyncs)
    }

    @Test("A log that is not used any more is owed nothing, and those beside it get theirs")
    func closedAmongOthers() throws {
        let fixture = try LogFixture()
        let log = try fixture.open()
        fixture.lane.holdsSyncs = true
        try append(1, to: log)
        fixture.lane.flush()
        _ = try log.close()
        fixture.lane.syncHeld()
        #expect(!fixture.lane.owesSyncs && fixture.queue.pendingCount == 0)
    }

    @Test(
        "Nothing that was acknowledged is lost to a power cut between holding and syncing", arguments: 1...10)
    func powerCut(seed: UInt64) throws {
        var generator = SeededGenerator(seed: seed)
        let fixture = try LogFixture(seed: seed)
        let log = try fixture.open()
        for _ in 0..<60 {
            try append(1, to: log)
            fixture.lane.holdsSyncs = generator.chance(2, in: 3)
            fixture.lane.flush()
            if generator.chance(1, in: 3) { fixture.lane.poll(waitNanoseconds: generator.next() % 500_000) }
        }
        let promised = log.syncedEndOffset
        #expect(promised > .zero)
        fixture.disk.crash(&generator)
        fixture.mountAgain()
        #expect(try fixture.open().logEndOffset >= promised)
    }
}
