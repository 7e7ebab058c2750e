import KafkaProtocol
import RecordFormat
import Testing

@testable import Queues

@Suite("The log that a queue's state refers to")
struct LogLineageTests {
    private func epochs(_ starts: KeyValuePairs<Int32, Int64>) -> [LogLineage.Epoch] {
        starts.map { (LeaderEpoch($0), $1) }
    }

    @Test("two logs are the same up to the earlier end of their last common epoch")
    func commonEnd() {
        let lineage = LogLineage(after: nil, epochs: epochs([1: 0, 3: 10]), cutOffset: nil)
        #expect(lineage.commonEnd(with: epochs([1: 0, 3: 10]), endOffset: 50) == 50)
        #expect(lineage.commonEnd(with: epochs([1: 0, 3: 10, 4: 15]), endOffset: 50) == 15)
        #expect(lineage.commonEnd(with: epochs([1: 0, 4: 20]), endOffset: 50) == 10)
        #expect(lineage.commonEnd(with: epochs([1: 0, 2: 5, 4: 20]), endOffset: 50) == 5)
        #expect(lineage.commonEnd(with: epochs([7: 0]), endOffset: 50) == 0)
    }

    @Test("a cut applies once, and a writer that knows no lineage removes it")
    func merging() {
        var change = StoredState(startOffset: 5)
        change.lineage = LogLineage(after: nil, epochs: epochs([2: 5]), cutOffset: 5)
        func sent(_ start: Int64) -> StoredState {
            StoredState(Offset(start), [ShareUpdateValue.StateBatch](), change.fields)
        }
        var stored = StoredState(startOffset: 20)
        stored.merge(sent(5))
        #expect(stored.startOffset == 5)
        stored.merge(sent(9))
        stored.merge(sent(5))
        #expect(stored.startOffset == 9 && stored.lineage?.latestEpoch == LeaderEpoch(2))
        stored.merge(StoredState(startOffset: 12))
        #expect(stored.lineage == nil)
    }
}
