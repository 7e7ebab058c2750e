import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

/// A lane under the `LaneRule`, with threads for file work.
private final class RuledLane {
    let fixture: JournalFixture
    private(set) var waits: [String] = []
    private let threads = SimulatedFileThreads()
    private lazy var rule = LaneRule { [unowned self] in waits.append($0) }

    init(_ threadUse: DiskThreadUse) throws {
        fixture = try JournalFixture(threadUse: threadUse)
        fixture.manager.fileWorker.submit = { [threads] in threads.add($1, then: $2) }
        rule.allowsWrites = threadUse != .forAllCalls
        fixture.disk.laneRule = rule
    }

    deinit { fixture.disk.laneRule = nil }

    func onLane<Value>(_ body: () throws -> Value) rethrows -> Value { try rule.run(onLane: true, body) }

    /// Runs `body` on the lane, again after each `awaitsFileWork`, and then all work that it has begun.
    func complete(_ body: () throws -> Void) throws {
        defer { settle() }
        for _ in 0..<4 {
            do { return try onLane(body) } catch LogError.awaitsFileWork { settle() }
        }
        Issue.record("the call waits for ever")
    }

    func settle() {
        repeat {
            threads.runAll()
            onLane { fixture.settle() }
        } while !threads.isIdle
    }

    /// Takes a log through all of its life.
    func exercise() throws {
        let large = String(repeating: "x", count: 100_000)
        var log = try onLane { try fixture.create(1) }
        try complete { for _ in 0..<7 { try fixture.append(large, to: log) } }
        #expect(log.segmentCount == 4 && log.syncedEndOffset == Offset(7))
        try complete { try log.truncation.begin(to: Offset(3)) }
        try complete { try fixture.append("cut", to: log) }
        #expect(log.segmentCount == 2 && log.syncedEndOffset == Offset(4))
        try complete { try log.truncation.beginRestart(at: Offset(50)) }
        try complete { try fixture.append("restarted", to: log) }
        try complete { try log.rollUnlessBusy() }
        #expect(log.segmentCount == 2 && log.syncedEndOffset == Offset(51))
        try complete {
            fixture.manager.delete(log.partition, id: (1, 2))
            log = try fixture.create(1)
            try fixture.append("again", to: log)
        }
        #expect(log.syncedEndOffset == Offset(1))
    }
}

@Suite("The write pipeline")
struct PipelineTests {
    private static let threaded: [DiskThreadUse] = [.exceptForWrites, .forAllCalls]

    @Test("a lane with threads waits for no call in the life of a log", arguments: threaded)
    func noWaits(threadUse: DiskThreadUse) throws {
        let lane = try RuledLane(threadUse)
        try lane.exercise()
        #expect(lane.waits == [])
        lane.fixture.crash()
        try lane.fixture.start()
        #expect(try lane.fixture.texts(ofLog: 1) == ["again"])
    }

    @Test("the rule reports the calls of a lane without threads")
    func reportsWaits() throws {
        let lane = try RuledLane(.none)
        try lane.exercise()
        for operation in [IOOperation.allocate, .truncate] {
            #expect(lane.waits.contains { $0.contains("waits for \(operation.rawValue) ") })
        }
    }

    @Test("a log without files takes appends, and shows them when they are written", arguments: threaded)
    func appendsBehindCreation(threadUse: DiskThreadUse) throws {
        let fixture = try JournalFixture(threadUse: threadUse)
        let operations = try fixture.operations {
            try fixture.append("early", to: try fixture.create(1))
            fixture.lane.flush()
        }
        let log = fixture.logs[1]
        #expect(operations.isEmpty && log.logEndOffset == Offset(1) && log.writtenEndOffset == .zero)
        #expect(try fixture.texts(ofLog: 1) == [])
        fixture.settle()
        #expect(try fixture.texts(ofLog: 1) == ["early"] && log.syncedEndOffset == Offset(1))
    }

    @Test("a creation that finds no room loses its appends, and a later one succeeds", arguments: threaded)
    func refusedCreation(threadUse: DiskThreadUse) throws {
        let fixture = try JournalFixture(threadUse: threadUse)
        var changed: [TopicPartition] = []
        fixture.manager.onLogChanged = { changed.append($0) }
        fixture.disk.install(
            DiskFaultPlan([
                DiskFault([.open], paths: .hasSuffix(".log"), trigger: .from(1), effect: .fail(.noSpace))
            ]))
        let lost = try fixture.create(1)
        try fixture.append("lost", to: lost)
        fixture.settle()
        #expect(lost.isClosed && lost.syncedEndOffset == .zero && changed == [lost.partition])
        #expect(fixture.manager[lost.partition] == nil && lost.directory.failure == nil)
        fixture.disk.liftFaults()
        fixture.disk.clock.advance(milliseconds: 10_000)
        fixture.manager.store.watchDirectories()
        fixture.manager.onLogChanged = { [unowned fixture] _ in _ = try? fixture.create(1) }
        _ = try? fixture.create(1)
        fixture.settle()
        let log = try #require(fixture.manager[lost.partition])
        try fixture.append("kept", to: log)
        fixture.settle()
        #expect(log.syncedEndOffset == Offset(1))
    }

    @Test("a truncation syncs a descriptor of its own, so that the lane's still gets a failed write-back")
    func ownDescriptor() throws {
        let fixture = try JournalFixture()
        try fixture.acknowledge("second", "third")
        let operations = try fixture.operations { try fixture.logs[0].truncate(to: Offset(1)) }
            .filter { $0.subject == JournalFixture.segmentPath() }.map(\.operation)
        #expect(operations.last == .sync && operations.contains(.truncate))
        #expect(operations.dropLast().last { $0 == .open || $0 == .sync } == .open)
    }

    @Test("an allocation ends with a page, also for a batch above its step")
    func wholePages() {
        var fill = SegmentFill(baseOffset: .zero, createdMilliseconds: 0, LogConfiguration())
        let size = fill.planAllocation(for: 1_000_001, spareByteCount: 1 << 40, LogConfiguration())
        #expect(size == 1_003_520...1_003_520)
    }
}
