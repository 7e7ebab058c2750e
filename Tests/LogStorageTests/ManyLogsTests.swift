import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Duties for all logs of a lane")
final class ManyLogsTests {
    private let node: JournalFixture
    private var slices: [() -> Int] = []

    init() throws { node = try JournalFixture(logCount: 6) }

    private var slicer: Slicer { Slicer(budget: 2) { self.slices.append($0) } }

    /// - Returns: the number of slices that have run.
    private func runSlices() -> Int {
        var count = 0
        while let slice = slices.popLast() {
            _ = slice()
            count += 1
        }
        return count
    }

    @Test("a slice ends by the clock if its logs are slow")
    func slowSteps() {
        let clock = SimulatedClock()
        var count = 0
        let slicer = Slicer(budget: 1_000, timeLimit: (15_000_000, clock)) { self.slices.append($0) }
        node.manager.visitLogs(slicer) { _ in
            clock.advance(nanoseconds: 10_000_000)
            count += 1
            return 1
        } then: {
        }
        #expect(count == 2)
        #expect(runSlices() == 3 && count == 6)
    }

    @Test("each step of a checkpoint takes several turns, between which logs change", arguments: 0...2)
    func checkpoint(changedStep: Int) throws {
        func continueStep(_ step: Int) throws {
            node.settle()
            if step == changedStep {
                try node.logs[0].truncate(to: .zero)
                try node.append("second", to: node.logs[1])
                node.manager.delete(node.logs[4].partition, id: (1, 2))
                node.settle()
            }
            #expect(runSlices() >= 2)
        }
        var begun: CheckpointRound?
        node.manager.beginCheckpoint(of: node.manager.store.directories[0], slicer) { begun = $0 }
        try continueStep(0)
        let round = try #require(begun)
        round.syncLogs()
        var endCount = 0
        node.manager.applyRound(round, slicer) { endCount += 1 }
        try continueStep(1)
        try round.writeFiles()
        node.manager.finish(round, slicer) { if $0 == nil { endCount += 1 } }
        try continueStep(2)
        #expect(endCount == 2 && node.logs.allSatisfy { $0.fileWork.isIdle })
        #expect(node.manager.all.map { $0.checkpoints.recoveryPoint.rawValue } == [0, 1, 1, 1, 1])
        node.crash()
        try node.start()
        #expect(try node.logs.map { try values(of: $0).count } == [0, 2, 1, 1, 1])
    }

    @Test("compaction and flush.ms pass only the logs that have the setting")
    func subsets() {
        var counts: [Int] { [node.manager.compactedLogs.count, node.manager.flushedLogs.count] }
        var settings = LogConfiguration()
        (settings.cleanupPolicy, settings.flushMilliseconds) = (.compact, 10)
        for log in node.logs.prefix(2) { log.updateConfiguration(settings) }
        #expect(counts == [2, 2])
        node.logs[0].updateConfiguration(LogConfiguration())
        node.manager.delete(node.logs[1].partition, id: (1, 2))
        #expect(counts == [0, 0])
    }

    @Test("many logs are deleted in several jobs")
    func deletion() {
        var jobs: [() -> Void] = []
        node.manager.fileWorker.submit = { _, work, then in jobs += [work, then] }
        node.manager.deletions.jobLimit = 4
        for log in node.logs { node.manager.delete(log.partition, id: (1, 2)) }
        var counts: Set<Int> = []
        while !jobs.isEmpty {
            jobs.removeFirst()()
            counts.insert(node.logs.count { node.manager.deletions.contains($0.partition) })
        }
        #expect(counts == [6, 2, 0])
    }

    @Test("a start makes no call for the indexes of a sealed segment")
    func start() throws {
        try node.logs[0].roll()
        try node.acknowledge("second")
        node.manager.close()
        node.manager.store.markCleanShutdown()
        node.crash()
        let stem = JournalFixture.segmentPath().dropLast("log".count)
        let calls = try node.operations { try node.start() }.filter { $0.subject.hasPrefix(stem) }
        #expect(Set(calls.map(\.subject)) == [JournalFixture.segmentPath()])
    }
}
