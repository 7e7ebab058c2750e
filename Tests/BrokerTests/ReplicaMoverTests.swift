import Base
import KafkaProtocol
import RecordFormat
import Replication
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore
@testable import LogStorage

/// Partitions of several pieces in three log directories, and a mover whose reads wait for the test.
private final class Moves {
    private typealias Read = @Sendable () -> Void

    let fixture: LaneFixture
    let mover: ReplicaMover
    private(set) var moved: [TopicPartition] = []
    private let reads = Locked<[Read]>([])
    private let copier: ReplicaCopier
    private let partitions = (0..<6).map { TopicPartition(topic: "events", partition: $0) }

    init() throws {
        fixture = try LaneFixture(directories: ["/one", "/two", "/three"])
        copier = ReplicaCopier(timeSource: fixture.clock) { [reads] read in
            reads.withLock { $0.append(read) }
            return true
        }
        mover = ReplicaMover(fixture.core, copier: copier)
        mover.moved = { [weak self] in self?.moved.append($0) }
        for partition in partitions {
            fixture.lead(partition)
            let log = try #require(fixture.core.logs[partition])
            for _ in 0..<2 {
                let batch = TestBatches.batch(value: [UInt8](repeating: 7, count: 600_000))
                _ = try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(0), durably: true)
            }
            fixture.settle()
        }
    }

    deinit { copier.stop() }

    func partitions(in path: String) -> [TopicPartition] {
        partitions.filter { fixture.core.logs[$0]?.directory.path == path }
    }

    /// Does all reads but the first `count` that were asked for, which keep waiting.
    func read(skipping count: Int = 0) {
        while let read = reads.withLock({ $0.count > count ? $0.remove(at: count) : nil }) {
            read()
            fixture.settle()
        }
    }
}

@Suite("Moves between log directories")
struct ReplicaMoverTests {
    @Test("a read that hangs delays the moves from its own log directory only")
    func hangingSource() throws {
        let moves = try Moves()
        let (slow, fast) = (moves.partitions(in: "/one"), moves.partitions(in: "/two"))
        try #require(slow.count == 2 && fast.count == 2)
        for partition in slow + fast { #expect(moves.mover.move(partition, to: "/three") == .none) }
        moves.read(skipping: 1)
        #expect(moves.moved == fast)
        moves.read()
        #expect(moves.moved == fast + slow)
    }

    @Test("an incomplete log stays where it is, also if that turns out during its move")
    func incompleteLog() throws {
        let moves = try Moves()
        let partition = moves.partitions(in: "/one")[0]
        #expect(moves.mover.move(partition, to: "/three") == .none)
        moves.fixture.core.logs[partition]?.integrity.leftovers.isPartlyCopied = true
        moves.read()
        #expect(moves.moved.isEmpty)
        #expect(moves.mover.move(partition, to: "/two") == .kafkaStorageError)
    }

    @Test("a move that waits ends with its log, and does not take a new log of the same name")
    func deletedWhileWaiting() throws {
        let moves = try Moves()
        let both = moves.partitions(in: "/one")
        try #require(both.count == 2)
        for partition in both { #expect(moves.mover.move(partition, to: "/three") == .none) }
        _ = moves.fixture.core.replicas.remove(both[1])
        moves.fixture.lead(both[1])
        moves.read()
        #expect(moves.moved == [both[0]])
        // It can be asked for again.
        #expect(moves.mover.move(both[1], to: "/three") == .none)
        #expect(moves.moved == both)
    }

    @Test("each log directory is read by a thread of its own")
    func threads() throws {
        let (fixture, partition) = (try LaneFixture(), TopicPartition(topic: "events", partition: 0))
        fixture.lead(partition)
        let log = try #require(fixture.core.logs[partition])
        _ = try log.appendAsLeader(TestBatches.batch(), leaderEpoch: LeaderEpoch(0), durably: true)
        fixture.settle()
        let slice = try #require(try log.read(from: .zero, maximumByteCount: 1_000, limit: .logEnd).slice)
        let copier = ReplicaCopier(timeSource: fixture.clock)
        let (slowBegan, fastEnded, order) = (Pause(), Pause(), Locked<[String]>([]))
        let timeout: UInt64 = 30_000_000_000
        _ = copier.read(slice, in: "/slow") { _ in
            slowBegan.end()
            fastEnded.wait(nanoseconds: timeout)
            order.withLock { $0.append("slow") }
        }
        slowBegan.wait(nanoseconds: timeout)
        _ = copier.read(slice, in: "/fast") { _ in
            order.withLock { $0.append("fast") }
            fastEnded.end()
        }
        copier.stop()
        #expect(order.withLock { $0 } == ["fast", "slow"])
    }
}
