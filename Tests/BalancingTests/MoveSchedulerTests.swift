import RecordFormat
import Testing

@testable import Balancing

@Suite struct MoveSchedulerTests {
    private typealias Entry = MoveScheduler.Entry

    private func name(_ number: Int32) -> TopicPartition { TopicPartition(topic: "a", partition: number) }

    private func copy(_ number: Int32, leader: Int32 = 1, to target: Int32 = 9, size: Int64? = 1 << 30)
        -> Entry
    {
        let move = Move(
            partition: name(number), action: .copy(from: leader, to: target), reason: .newBroker,
            replicas: [target], byteCount: size ?? 0)
        return Entry(move, before: [leader], leader: leader, byteCount: size)
    }

    private func scheduler(_ entries: [Entry]) -> MoveScheduler {
        var scheduler = MoveScheduler()
        scheduler.adopt(entries, now: 0)
        return scheduler
    }

    private func round(
        _ scheduler: inout MoveScheduler, _ slots: MoveScheduler.Slots = .init(copiesPerBroker: 2),
        now: Int64 = 0
    ) -> [Int32] {
        scheduler.takeRound(slots, now: now) { _ in true }.map(\.move.partition.partition)
    }

    @Test("a broker receives a bounded number of copies, and the next begins when one has ended")
    func receivers() {
        var scheduler = scheduler([
            copy(0), copy(1, leader: 2), copy(2, leader: 3), copy(3, leader: 3, to: 8), copy(4, leader: 4),
        ])
        #expect(round(&scheduler) == [0, 1, 3])
        var slots = MoveScheduler.Slots(copiesPerBroker: 2)
        slots.addCopy(from: 1, to: [9], byteCount: 1 << 30)
        #expect(round(&scheduler, slots) == [2])
        #expect(scheduler.waiting.map(\.move.partition.partition) == [4])
    }

    @Test("a leader sends a bounded number of copies")
    func senders() {
        var scheduler = scheduler([copy(0, to: 7), copy(1, to: 8), copy(2, to: 9)])
        #expect(round(&scheduler) == [0, 1])
    }

    @Test("four times as many small copies run, but one of unknown size counts as large")
    func sizes() {
        var small = scheduler((0..<20).map { copy($0, size: 1000) })
        #expect(round(&small).count == 8)
        var unknown = scheduler((0..<20).map { copy($0, size: nil) })
        #expect(round(&unknown).count == 2)
    }

    @Test("small copies do not keep a more urgent large one waiting")
    func urgentFirst() {
        var scheduler = scheduler([copy(0), copy(1, size: 1000)])
        var slots = MoveScheduler.Slots(copiesPerBroker: 2)
        for _ in 0..<7 { slots.addCopy(from: 1, to: [9], byteCount: 1000) }
        #expect(round(&scheduler, slots) == [0])
    }

    @Test("elections begin in rounds, each once, also beyond the moves that one round looks at")
    func elections() {
        let count = Int32(MoveScheduler.lookAheadCount + 150)
        let entries = (0..<count).map { number in
            let move = Move(
                partition: name(number), action: .leader(from: 1, to: 2), reason: .leaderCount,
                replicas: [2, 1],
                byteCount: 0)
            return Entry(move, before: [1, 2], leader: 1, byteCount: 0)
        }
        var scheduler = scheduler(entries)
        var begun: [Int32] = []
        for _ in 0..<30 {
            let next = round(&scheduler)
            #expect(next.count <= MoveScheduler.Slots.electionLimit)
            begun += next
        }
        #expect(begun == Array(0..<count))
    }

    @Test("a partition whose move fails waits twice as long each time")
    func holds() {
        var scheduler = scheduler([copy(0), copy(1)])
        scheduler.hold(name(0), milliseconds: 100, now: 0)
        #expect(round(&scheduler, now: 99) == [1])
        scheduler.adopt([copy(0)], now: 100)
        #expect(round(&scheduler, now: 100) == [0])
        scheduler.hold(name(0), milliseconds: 100, now: 100)
        #expect(scheduler.isHeld(name(0), now: 299) && !scheduler.isHeld(name(0), now: 300))
        scheduler.releaseHolds()
        #expect(!scheduler.isHeld(name(0), now: 101))
    }

    @Test("a copy is given up when its receiver is gone or makes no progress, unless it is in sync")
    func failedCopies() {
        func failed(_ copy: RunningCopy, _ now: Int64, _ state: RunningCopy.Receiver) -> Bool {
            copy.failedReceiver(now: now, stallMilliseconds: 1000) { _ in state } == 4
        }
        var copy = RunningCopy(reason: .newBroker, sources: [1], targets: [4], leader: 1, now: 0)
        #expect(failed(copy, 0, .gone) && !failed(copy, 999, .absent) && failed(copy, 1000, .absent))
        #expect(failed(copy, 1000, .reporting) && !failed(copy, 9000, .silent))
        copy.noteProgress(copiedByteCount: 5, now: 900)
        #expect(!failed(copy, 1800, .reporting) && failed(copy, 1900, .reporting))
        copy.reason = .lostBroker
        #expect(failed(copy, 1100, .absent))
        copy.receivers = []
        #expect(!failed(copy, 9000, .gone))
    }
}
