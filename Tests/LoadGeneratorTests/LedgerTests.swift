import Base
import SystemIO
import Testing

@testable import LoadGenerator

@Suite("The check of a load's records")
struct LedgerTests {
    @Test("a set of numbers agrees with a plain set", arguments: 1...20 as ClosedRange<UInt64>)
    func numbers(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        var (numbers, plain) = (NumberSet(), Set<Int64>())
        for _ in 0..<100 {
            let start = Int64.random(in: 0..<400, using: &random)
            let range = start..<start + Int64.random(in: 0...8, using: &random)
            numbers.insert(range)
            plain.formUnion(range)
            let (probe, end) = (Int64.random(in: 0..<420, using: &random), (plain.max() ?? -1) + 1)
            #expect(
                numbers.place(of: probe) == (plain.contains(probe) ? .present : probe < end ? .inGap : .ahead)
            )
        }
        #expect(numbers.ranges.flatMap { $0 } == plain.sorted())
    }

    @Test(
        "a ledger judges each record by what the log has, however often an offset is delivered",
        arguments: 1...20 as ClosedRange<UInt64>)
    func againstLog(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        var ledger = PartitionLedger()
        var seen = [Set<UInt64>](repeating: [], count: 3)
        var log: [(producer: UInt32, number: UInt64)] = []
        for offset in 0..<500 as Range<Int64> {
            let producer = Int.random(in: 0..<3, using: &random)
            let next = seen[producer].max().map { $0 + 1 } ?? 0
            let number = random.chance(2, in: 3) ? next : UInt64.random(in: 0...next + 20, using: &random)
            let isNew = seen[producer].insert(number).inserted
            let expected: PartitionLedger.Arrival = !isNew ? .repeated : number < next ? .reordered : .new
            #expect(ledger.note(producer: UInt32(producer), sequence: number, offset: offset) == expected)
            ledger.offsets.insert(offset..<offset + 1)
            log.append((UInt32(producer), number))

            let again = Int.random(in: log.indices, using: &random)
            let arrival = ledger.note(
                producer: log[again].producer, sequence: log[again].number, offset: Int64(again))
            #expect(arrival == .redelivered)
        }
    }

    @Test("another record at a known offset shows that the log was cut")
    func replaced() {
        var ledger = PartitionLedger()
        #expect(ledger.note(producer: 0, sequence: 0, offset: 0) == .new)
        ledger.offsets.insert(0..<1)
        #expect(ledger.note(producer: 0, sequence: 1, offset: 0) == .replacing)
    }

    @Test("a queue may deliver a sound log in any order, also with more gaps than a ledger keeps")
    func anyOrder() {
        var ledger = PartitionLedger()
        let numbers = 0..<2 * Int64(NumberSet.maximumGapCount) + 200
        for number in numbers.filter({ $0 % 2 == 1 }) + numbers.filter({ $0 % 2 == 0 }) {
            #expect(ledger.note(producer: 0, sequence: UInt64(number), offset: number) == .new)
            ledger.offsets.insert(number..<number + 1)
        }
        #expect(ledger.offsets.forgottenCount == 100)
    }

    @Test("only records for which the logs have no place are lost")
    func findings() {
        func judged(read: Int, offsets: Int, unread: Int = 0, deleted: Int = 0, isCompacted: Bool = false)
            -> [Int]
        {
            var counts = Counts()
            (counts[.written], counts[.read], counts[.logOffsets]) = (100, read, offsets)
            (counts[.logUnread], counts[.logDeleted]) = (unread, deleted)
            counts[.logCompacts] = isCompacted ? 1 : 0
            let found = Audit.Findings(counts, readCount: 2)
            return [found.lostCount, found.unreadCount, found.deletedCount]
        }
        #expect(judged(read: 200, offsets: 100) == [0, 0, 0])
        #expect(judged(read: 150, offsets: 100, unread: 20, deleted: 30) == [0, 20, 30])
        // Markers of transactions have offsets too.
        #expect(judged(read: 150, offsets: 130, deleted: 70) == [0, 0, 50])
        #expect(judged(read: 190, offsets: 130) == [10, 0, 0])
        #expect(judged(read: 150, offsets: 95, unread: 20, deleted: 20) == [10, 20, 20])
        // The records were read before the log lost them.
        #expect(judged(read: 200, offsets: 95) == [10, 0, 0])
        #expect(judged(read: 150, offsets: 95, isCompacted: true) == [10, 0, 40])
    }

    @Test("a stamp is read by its own run alone, also across the end of its clock")
    func stamps() throws {
        let (value, id, due) = (IOBuffer(byteCount: 24), UInt64(0xABCD_0000_1234_5678), UInt64(3 << 48 - 5))
        Stamp(due: due, producer: 7, sequence: 9).write(to: value, .full, runID: id)
        let found = Stamp(value.bytes, .full, runID: id)
        let stamp = try #require(found)
        #expect(stamp.producer == 7 && stamp.sequence == 9)
        #expect(stamp.age(at: due + 100) == 100 && stamp.age(at: due - 100) == 0)
        let others = [
            Stamp(value.bytes, .full, runID: id + 1), Stamp(value.bytes, .short, runID: id ^ 1 << 60),
            Stamp(value.bytes(0..<23), .full, runID: id),
        ]
        #expect(others.allSatisfy { $0 == nil })
    }
}
