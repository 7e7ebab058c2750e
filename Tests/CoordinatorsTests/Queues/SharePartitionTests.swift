import Base
import KafkaProtocol
import SimulationSeeds
import Testing

@testable import Queues

/// A share partition with a clock, and the state that its coordinator would have.
private final class Queue {
    var state: SharePartition
    var stored = StoredState()
    var now = QueueMoment(monotonic: 0, wallClock: 1000)

    init(records: Int64 = 0, _ change: (inout QueueRules) -> Void = { _ in }) {
        var rules = QueueRules()
        change(&rules)
        state = SharePartition(stored, rules: rules, seed: 1)
        state.admit(0..<records, now)
    }

    func member(_ id: String = "a", session: Int = 1) -> ShareMember {
        ShareMember(group: "g", id: id, session: session)
    }

    @discardableResult
    func take(_ limit: Int = .max, by id: String = "a", of memberCount: Int = 1) -> [Range<Int64>] {
        var delivery = state.beginDelivery(to: member(id), memberCount: memberCount)
        _ = state.acquire(0..<Int64.max, for: &delivery) { min($0, limit) }
        _ = state.confirm(delivery, now)
        return delivery.records.all.map(\.offsets)
    }

    func say(_ type: AcknowledgeType, _ offsets: Range<Int64>, by id: String = "a") throws {
        try state.acknowledge([Acknowledgement(offsets: offsets, type: type)], by: member(id), now)
    }

    func store(succeeds: Bool = true) {
        let write = state.beginWrite()
        if succeeds { stored.merge(write.state) }
        state.endWrite(write, isStored: succeeds, now)
    }

    func wait(_ milliseconds: Int64) {
        now = QueueMoment(monotonic: now.monotonic + milliseconds, wallClock: now.wallClock + milliseconds)
        state.advanceTime(now)
    }

    func failOver() { state = SharePartition(stored, rules: state.rules, seed: 2) }
}

@Suite struct SharePartitionTests {
    @Test(
        "a map of runs equals an array, and joins all equal neighbours", arguments: Seeds.range(2, cost: 10))
    func runs(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        var map = RunMap<Int>()
        var model = [Int?](repeating: nil, count: 2000)
        for step in 1...3000 {
            let start = Int64(random.next() % 1500)
            let offsets = start..<start + Int64(random.next() % (step % 700 == 0 ? 500 : 4))
            let value = random.chance(1, in: 3) ? nil : Int(random.next() % 2)
            if let value { map.set(offsets, to: value) } else { map.remove(offsets) }
            for offset in offsets { model[Int(offset)] = value }
            guard step % 350 == 0 else { continue }
            #expect((0..<2000 as Range<Int64>).map { map.prefix(of: $0..<$0 + 1).value } == model)
            #expect(map.offsetCount == model.count { $0 != nil })
            #expect(map.runCount == zip(model, model.dropFirst()).count { $0 != nil && $0 != $1 })
        }
    }

    @Test("a stuck record leaves one stored run behind it, however the others end")
    func stuck() throws {
        let queue = Queue(records: 1_000_001)
        queue.take(1, by: "slow")
        for round in 0..<1000 {
            try queue.say(round % 2 == 0 ? .accept : .reject, try #require(queue.take(1000).first))
            queue.store()
        }
        #expect(queue.stored.startOffset == 0 && queue.stored.records.runCount == 1)
        queue.failOver()
        #expect(queue.state.figures(endOffset: 1_000_001).lag == 1)
        queue.state.admit(0..<10, queue.now)
        #expect(queue.state.nextOffset == 1_000_001 && queue.take() == [0..<1])
    }

    @Test("members share the locks, and get more when they acknowledge")
    func shares() throws {
        let queue = Queue(records: 1000) { $0.lockLimit = 100 }
        #expect(queue.take(of: 2) == [0..<50] && queue.take(of: 2) == [])
        #expect(queue.take(by: "b", of: 2) == [50..<100] && queue.take(by: "c", of: 3) == [])
        try queue.say(.accept, 0..<10)
        #expect(queue.take(of: 3) == [] && queue.take(by: "c", of: 3) == [100..<110])
    }

    @Test("a lock expires unless it is renewed, and acknowledgements apply all or not at all")
    func locks() throws {
        let queue = Queue(records: 2)
        queue.take()
        queue.wait(29_999)
        try queue.say(.renew, 0..<1)
        queue.wait(1)
        #expect(throws: QueueRefusal.self) { try queue.say(.accept, 0..<2) }
        #expect(queue.take(by: "b") == [1..<2])
        queue.state.release(queue.member(session: 0), queue.now)
        try queue.say(.accept, 0..<1)
    }

    @Test("a delivery that is never sent uses up no attempt")
    func unsent() {
        let queue = Queue(records: 1)
        for _ in 0..<10 {
            var delivery = queue.state.beginDelivery(to: queue.member(), memberCount: 1)
            _ = queue.state.acquire(0..<1, for: &delivery) { $0 }
            #expect(delivery.records.all.map(\.value) == [1])
            queue.state.release(queue.member(), queue.now)
            #expect(!queue.state.confirm(delivery, queue.now))
        }
    }

    @Test("records that keep failing come in smaller portions, and at last alone")
    func poison() throws {
        let queue = Queue(records: 16)
        for size: Int64 in [16, 16, 16, 8, 1] {
            #expect(queue.take() == [0..<size])
            try queue.say(.release, 0..<size)
        }
        #expect(queue.state.startOffset == 1 && queue.state.figures(endOffset: 16).dead == 1)
        for offset in 1..<8 as Range<Int64> { #expect(queue.take() == [offset..<offset + 1]) }
        #expect(queue.take() == [8..<16])
        try queue.say(.accept, 1..<16)
        #expect(queue.state.suspects.isEmpty)
    }

    @Test("setting the clock does not change a back-off", arguments: [-5, 5])
    func changedClock(hours: Int64) throws {
        let queue = Queue(records: 1) { $0.backoff = 100 }
        queue.take()
        try queue.say(.release, 0..<1)
        queue.now.wallClock += hours * 3_600_000
        #expect((100...120).contains(queue.state.nextDeadline(queue.now)))
        queue.wait(99)
        #expect(queue.take() == [])
        queue.wait(21)
        #expect(queue.take() == [0..<1])
    }

    @Test("a new leader whose clock is behind waits for one back-off at most")
    func leaderBehind() throws {
        let queue = Queue(records: 1) { $0.backoff = 100 }
        queue.now.wallClock += 3_600_000
        queue.take()
        try queue.say(.release, 0..<1)
        queue.store()
        queue.now.wallClock -= 3_600_000
        queue.failOver()
        queue.state.admit(0..<1, queue.now)
        #expect(queue.take() == [])
        queue.wait(120)
        #expect(queue.take() == [0..<1])
    }

    @Test("a back-off grows to its maximum, holds no lock, and outlasts the leader")
    func backoff() throws {
        let queue = Queue(records: 1) { ($0.backoff, $0.maximumBackoff) = (100, 300) }
        queue.take()
        for pause: Int64 in [100, 200, 300, 300] {
            try queue.say(.release, 0..<1)
            #expect(queue.state.freeLockCount == 2000)
            queue.store()
            queue.failOver()
            queue.state.admit(0..<1, queue.now)
            queue.wait(pause - 1)
            #expect(queue.take() == [])
            queue.wait(pause / 5 + 1)
            #expect(queue.take() == [0..<1])
        }
    }

    @Test("delayed records leave several heaps at their times")
    func manyDelays() {
        var delayed = DelayedRecords()
        for offset in 0..<66_000 as Range<Int64> {
            delayed.add(offset..<offset + 1, deliveryCount: 0, at: offset % 500 == 0 ? 5 : 9)
        }
        let counts = [(4, 999), (5, 100), (5, 100)].map { delayed.takeDue($0, limit: $1).count }
        #expect(counts == [0, 100, 32] && delayed.earliestTime == 9)
    }

    @Test("deleted records stop counting as postponed before their time comes")
    func trimmedDelays() {
        let queue = Queue()
        queue.state.admit(0..<2, time: .max, queue.now)
        queue.state.admit(2..<5, time: 2000, queue.now)
        queue.state.trim(to: 3)
        #expect(queue.state.postponedCount == 1)
        queue.wait(1000)
        #expect(queue.take() == [3..<5])
    }

    @Test("a flood of dead letters keeps only so many reports in the stored state, and outputs in memory")
    func reports() throws {
        let queue = Queue(records: 1100) { $0.writesDeadLetters = true }
        let report = FailureReport(cause: "bad", exitStatus: 3, errorOutput: [1, 2])
        queue.take()
        for offset: Int64 in 0..<1100 {
            let rejection = Acknowledgement(offsets: offset..<offset + 1, type: .reject, report: report)
            try queue.state.acknowledge([rejection], by: queue.member(), queue.now)
        }
        queue.store()
        func count(_ wanted: FailureReport?) -> Int {
            queue.state.dueDeadLetters(from: 0, limit: 2000).count { $0.failure.report == wanted }
        }
        #expect(count(report) == 1000 && count(report.withoutOutput) == 100)
        queue.failOver()
        #expect(count(report) == 100 && count(nil) == 1000)
    }

    @Test("a report is cut between characters, and a malformed one counts as missing")
    func reportBytes() {
        let long = FailureReport(
            cause: String(repeating: "€", count: 200),
            errorOutput: Array(String(repeating: "€", count: 700).utf8))
        #expect(long.cause == String(repeating: "€", count: 166) && long.errorOutput.count == 2046)
        #expect(FailureReport([long.field]) == long && long.exitStatus == nil)
        #expect(
            FailureReport(cause: "a", exitStatus: 3, errorOutput: [9]).field.bytes == [0, 3, 0, 1, 97, 9])
        let tooLong = [UInt8](repeating: 0, count: 2053)
        for bytes: [UInt8] in [[0, 0, 0], [0, 0, 0, 2, 97], tooLong, [0, 0, 2, 0] + tooLong.prefix(600)] {
            #expect(FailureReport([FailureReportField.make(bytes: bytes)]) == nil)
        }
    }

    @Test("deliveries pause while too many dead letters are unwritten")
    func flood() throws {
        let queue = Queue(records: 20_000) { $0.writesDeadLetters = true }
        while let offsets = queue.take().first { try queue.say(.reject, offsets) }
        #expect(queue.state.readyCount == 10_000 && queue.state.dueDeadLetters(from: 0, limit: 1).isEmpty)
        queue.store()
        queue.state.archive(try #require(queue.state.dueDeadLetters(from: 0, limit: 1).first).offset)
        #expect(queue.take(1) == [10_000..<10_001])
    }

    @Test(
        "order, times and acceptances hold through lost writes, trims and failovers",
        arguments: Seeds.range(10))
    func randomRuns(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let queue = Queue { ($0.backoff, $0.lockDuration, $0.writesDeadLetters) = (20, 300, true) }
        let log = (0..<80).map { _ in (key: UInt8(random.next() % 6), time: Int64(random.next() % 3000)) }
        var newest: [UInt8: Int64] = [:]
        var (held, accepted, ended, start) = ([Int64](), Set<Int64>(), Set<Int64>(), Int64(0))
        for _ in 0..<20_000 where queue.stored.startOffset < 80 {
            queue.state.trim(to: start)
            let next = queue.state.nextOffset
            if next < 80 {
                queue.state.admit(
                    next..<next + 1, time: log[Int(next)].time, key: [log[Int(next)].key], queue.now)
            }
            for offset in queue.take(3).joined() {
                let record = log[Int(offset)]
                try #require(!ended.contains(offset) && offset >= start && record.time <= queue.now.wallClock)
                try #require(offset >= newest.updateValue(offset, forKey: record.key) ?? 0)
                held.append(offset)
            }
            switch random.next() % 40 {
            case 0:
                queue.failOver()
                accepted = []
            case 1: start = min(start + 1, 30)
            case 2...4: queue.store(succeeds: false)
            case 5...12:
                queue.store()
                ended.formUnion(accepted)
                for letter in queue.state.dueDeadLetters(from: 0, limit: 2) {
                    ended.insert(letter.offset)
                    queue.state.archive(letter.offset)
                }
            case 13...20: queue.wait(50)
            case let draw:
                let type: AcknowledgeType = draw < 26 ? .release : draw < 28 ? .reject : .accept
                guard let offset = held.popLast(), (try? queue.say(type, offset..<offset + 1)) != nil else {
                    break
                }
                if type == .accept { accepted.insert(offset) }
            }
        }
        #expect(ended.isSuperset(of: start..<80) && queue.state.figures(endOffset: 80).lag == 0)
    }

    @Test("sessions and their partitions are limited, and a connection closes only its own")
    func sessions() {
        var sessions = ShareSessions(sessionLimit: 2, partitionLimit: 3)
        func open(_ member: String, _ count: Int32, on connection: Int) -> Bool {
            let partitions = (0..<count).map { PartitionID(.none, $0) }
            return
                (try? sessions.advance(
                    group: "g", member: member, epoch: 0, connection: connection, adding: partitions)) != nil
        }
        #expect(open("a", 2, on: 1) && !open("b", 2, on: 1) && open("b", 1, on: 1) && !open("c", 0, on: 1))
        #expect(open("a", 1, on: 2))
        let closed = sessions.close(connection: 1)
        #expect(closed.map(\.id) == ["b"] && open("c", 2, on: 3))
    }
}
