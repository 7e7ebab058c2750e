import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Logs that move to another lane")
struct LaneChangeTests {
    private let partition = TopicPartition(topic: "events", partition: 0)

    /// - Parameter meanwhile: called between two steps.
    private func move(
        from source: LogManager, to target: LogManager, of node: JournalFixture,
        meanwhile: () throws -> Void = {}
    )
        throws
    {
        for _ in 0..<10 {
            if source.prepareToLeaveLane(partition, cleaner: nil), source.isAtRest(partition) {
                target.attach(try #require(source.detach(partition)))
                return
            }
            try meanwhile()
            node.settle()
        }
        Issue.record("the log does not come to rest")
    }

    @Test("a power loss at any write of a move, there and back and under appends, loses nothing acknowledged")
    func powerLoss() throws {
        var change = 0
        var isComplete = false
        while !isComplete {
            change += 1
            let node = try JournalFixture()
            let (first, second, log) = (try #require(node.manager), try node.addLane(), node.logs[0])
            var texts = ["first"]
            func append() throws {
                texts.append("record \(texts.count)")
                try node.append(texts[texts.count - 1], to: log)
            }
            node.disk.install(.losingPower(atChange: change))
            do throws {
                for (source, target) in [(first, second), (second, first), (first, second)] {
                    for _ in 0..<3 {
                        try append()
                        node.settle()
                    }
                    #expect(node.disk.hasLostPower || log.writer.durability.journaled?.hasLiveEntries == true)
                    try move(from: source, to: target, of: node, meanwhile: append)
                }
            } catch {
                #expect(node.disk.hasLostPower, "\(error)")
            }
            isComplete = !node.disk.hasLostPower
            let count = Int(log.syncedEndOffset.rawValue)
            node.crash()
            try node.start()
            let found = try node.texts()
            #expect(found.count >= count && texts.starts(with: found), "change \(change)")
        }
        #expect(change > 20)
    }

    @Test(
        "the journal brings back truncated records only if the move skips it",
        arguments: [false, true])
    func truncation(skipsJournal: Bool) throws {
        let node = try JournalFixture()
        let second = try node.addLane()
        try node.acknowledge("a", "b")
        if skipsJournal { node.logs[0].writer.durability.journaled?.forgetEntries() }
        try move(from: node.manager, to: second, of: node)
        try node.logs[0].truncate(to: Offset(2))
        node.crash()
        try node.start()
        #expect(try node.texts() == (skipsJournal ? ["first", "a", "b"] : ["first", "a"]))
    }

    @Test("a log that stays after all uses the journal again")
    func cancelled() throws {
        let node = try JournalFixture()
        node.manager.beginLeavingLane(partition)
        try node.acknowledge("a")
        #expect(node.statistics.entryCount == 0)
        node.manager.cancelLeavingLane(partition)
        try node.acknowledge("b")
        #expect(node.statistics.entryCount == 1)
    }

    @Test("a log waits for the checkpoint that has begun, and is left out of the next")
    func checkpoint() throws {
        let node = try JournalFixture()
        let round = node.manager.beginCheckpoint()
        #expect(!node.manager.prepareToLeaveLane(partition, cleaner: nil))
        round.abandon()
        _ = node.manager.beginCheckpoint()
        #expect(node.manager.prepareToLeaveLane(partition, cleaner: nil))
    }

    @Test("a partition waits until its deleted log has lost its name and its journal entries")
    func deletion() throws {
        let node = try JournalFixture()
        try node.acknowledge("a")
        var jobs: [() -> Void] = []
        node.manager.fileWorker.submit = { _, work, then in jobs += [work, then] }
        node.manager.delete(partition, id: (1, 2))
        node.settle()
        #expect(!node.manager.prepareToLeaveLane(partition, cleaner: nil))
        while !jobs.isEmpty { jobs.removeFirst()() }
        #expect(node.manager.prepareToLeaveLane(partition, cleaner: nil))

        node.manager.fileWorker.submit = nil
        let log = try node.create(0)
        for text in ["b", "c"] {
            try node.append(text, to: log)
            node.settle()
        }
        node.manager.delete(partition, id: (3, 4))
        #expect(!node.manager.prepareToLeaveLane(partition, cleaner: nil))
        node.settle()
        #expect(node.manager.prepareToLeaveLane(partition, cleaner: nil))
    }

    @Test("flush.ms also syncs the appends of the previous lane")
    func flushInterval() throws {
        let node = try JournalFixture()
        let (log, second) = (node.logs[0], try node.addLane())
        var settings = log.configuration
        settings.flushMilliseconds = 1_000
        log.updateConfiguration(settings)
        _ = try log.appendAsLeader(TestBatches.batch(), leaderEpoch: LeaderEpoch(1), durably: false)
        try move(from: node.manager, to: second, of: node)
        #expect(log.syncedEndOffset == Offset(1))
        log.flushOverdue(by: second.lane.monotonicMilliseconds + 1_000)
        node.settle()
        #expect(log.syncedEndOffset == Offset(2))
    }

    @Test(
        "a log that no lane takes keeps its directory from being marked as clean", arguments: [true, false])
    func abandoned(isTaken: Bool) throws {
        let node = try JournalFixture()
        let second = try node.addLane()
        try #require(node.manager.prepareToLeaveLane(partition, cleaner: nil))
        let detached = try #require(node.manager.detach(partition))
        if isTaken { second.attach(detached) } else { detached.abandon() }
        node.manager.close()
        second.close()
        node.manager.store.markCleanShutdown(brokerEpoch: 1)
        node.kill()
        try node.start()
        #expect((node.manager.store.directories[0].cleanShutdown != nil) == isTaken)
        #expect(try node.texts() == ["first"])
    }
}
