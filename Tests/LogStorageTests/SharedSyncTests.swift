import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Closing many logs")
struct SharedSyncTests {
    private func node() throws -> JournalFixture {
        let node = try JournalFixture(logCount: 3)
        node.manager.ownSyncLimit = 2
        try node.acknowledge("second")
        return node
    }

    @Test("only records are synced log by log, and the next start needs no recovery")
    func syncs() throws {
        let node = try node()
        let operations = node.operations { node.manager.close() }
        let last = try #require(
            operations.lastIndex { $0.operation == .write && $0.subject.hasSuffix(".snapshot") })
        let synced = operations[..<last].filter { $0.operation == .sync || $0.operation == .syncDirectory }
        #expect(Set(synced.map(\.subject)) == [JournalFixture.segmentPath()])
        node.manager.store.markCleanShutdown()
        node.crash()
        try node.start()
        #expect(node.logs.allSatisfy { $0.state == .untouched } && node.sink.lines(atLeast: .warn).isEmpty)
    }

    @Test("a power cut at any write loses nothing", arguments: 0..<4)
    func powerCuts(seed: UInt64) throws {
        var generator = SeededGenerator(seed: seed)
        for change in 1... {
            let node = try node()
            node.disk.install(.losingPower(atChange: change))
            node.manager.close()
            node.manager.store.markCleanShutdown()
            let isComplete = node.sink.lines(atLeast: .error).isEmpty
            node.kill()
            node.disk.crash(&generator)
            try node.start()
            #expect(try (0..<3).map(node.texts) == [["first", "second"], ["first"], ["first"]], "\(change)")
            #expect(node.logs.allSatisfy { $0.damage.isEmpty && $0.leaderEpoch(at: .zero) == LeaderEpoch(1) })
            if isComplete { return #expect(change > 20) }
        }
    }
}
