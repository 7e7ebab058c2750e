import Base
import SystemIO
import Testing

@testable import LoadGenerator

@Suite("The check of a load's records")
struct LedgerTests {
    @Test(
        "a ledger judges each record as a list of all earlier ones would",
        arguments: 1...20 as ClosedRange<UInt64>)
    func againstList(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        var ledger = PartitionLedger()
        var seen = [Set<UInt64>](repeating: [], count: 3)
        for _ in 0..<500 {
            let producer = Int.random(in: 0..<3, using: &random)
            let next = seen[producer].max().map { $0 + 1 } ?? 0
            let number = random.chance(2, in: 3) ? next : UInt64.random(in: 0...next + 20, using: &random)
            let isNew = seen[producer].insert(number).inserted
            let expected: PartitionLedger.Arrival = !isNew ? .repeated : number < next ? .reordered : .inOrder
            #expect(ledger.note(producer: UInt32(producer), sequence: number) == expected)
        }
    }

    @Test("the oldest gap is given up, so that a ledger stays small")
    func gapLimit() {
        var ledger = PartitionLedger()
        for number in 0...UInt64(PartitionLedger.maximumGapCount) {
            _ = ledger.note(producer: 0, sequence: 2 * number + 1)
        }
        #expect(ledger.note(producer: 0, sequence: 0) == .repeated)
        #expect(ledger.note(producer: 0, sequence: 2) == .reordered)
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

    @Test("records are due evenly, whatever became of those before")
    func schedule() {
        let schedule = Schedule(start: 1000, interval: 1e9 / 3)
        #expect((0..<4).map { schedule.moment(of: $0) } == [1000, 333_334_333, 666_667_666, 1_000_001_000])
        // A day at a million a second: no error adds up.
        #expect(Schedule(start: 0, interval: 1000).moment(of: 86_400_000_000) == 86_400_000_000_000)
    }
}
