import KafkaProtocol
import Mirror
import RecordFormat
import Testing

@Suite("The copy of one partition")
struct PartitionCopyTests {
    /// Three records.
    private func batch(at offset: Int64, time: Int64 = 1) throws -> RecordBatchHeader {
        let bytes = try SentBatch(
            partition: 0, records: [1, 2, 3], valueByteCount: 1, timestamp: Timestamp(time),
            producerID: ProducerID(1), epoch: ProducerEpoch(0), sequence: 0
        ).bytes
        var header = try RecordBatchHeader(parsing: bytes.span.bytes)
        (header.baseOffset, header.byteCount) = (Offset(offset), RecordBatchHeader.byteCount)
        return header
    }

    private func respond(
        _ copy: inout PartitionCopy, _ batches: [RecordBatchHeader], end: Int64 = 99, missing: Int = 0
    ) -> PartitionCopy.Step {
        var writer = ByteWriter(capacity: 256)
        for batch in batches { batch.write(to: &writer) }
        let bytes = Array(writer.bytes.dropLast(missing))
        return copy.takeResponse(.none, highWatermark: Offset(end), records: bytes.span.bytes)
    }

    @Test("the last batch is compared and left out, and so is a part of a batch at the end")
    func comparison() throws {
        var copy = PartitionCopy(end: Offset(3), last: try batch(at: 0))
        let batches = try [0, 3, 6].map { try batch(at: $0) }
        #expect(copy.fetchOffset == Offset(2))
        #expect(respond(&copy, batches, missing: 1) == .append(61..<122, last: batches[1], recordCount: 3))
        copy.doubt()
        let other = try batch(at: 0, time: 2)
        #expect(respond(&copy, [other]) == .stop("the source has diverged: it has other records at offset 2"))
    }

    @Test("a last batch that compaction has emptied or removed is no divergence", arguments: [0, 61])
    func compaction(start: Int) throws {
        var copy = PartitionCopy(end: Offset(3), last: try batch(at: 0))
        var (emptied, later) = (try batch(at: 0, time: 2), try batch(at: 30))
        (emptied.recordCount, later.recordCount) = (0, 0)
        let step = respond(&copy, start == 0 ? [later] : [emptied, later])
        #expect(step == .append(start..<start + 61, last: later, recordCount: 0))
    }

    @Test("where deletions may be purged, a gap stops the copy unless it was accepted", arguments: [29, 30])
    func purge(limit: Int64) throws {
        var copy = PartitionCopy(end: Offset(3), last: try batch(at: 0))
        copy.gapLimit = Offset(limit)
        let batches = try [3, 30, 33].map { try batch(at: $0) }
        let isAppended = respond(&copy, batches) == .append(0..<183, last: batches[2], recordCount: 9)
        #expect(isAppended == (limit == 30))
    }

    @Test("a source that is shorter stops the copy only when that lasts")
    func shorterSource() throws {
        var copy = PartitionCopy(end: Offset(3), last: try batch(at: 0))
        #expect(respond(&copy, [], end: 2) == PartitionCopy.Step.none)
        #expect(copy.fetchOffset == Offset(3) && !copy.isConfirmed)
        let steps = [0, 5].map { (time: Int) in
            copy.takeLogStart(.zero, now: .seconds(time), patience: .seconds(5))
        }
        let reason = "the source has diverged: it ends before offset 3, which is copied already"
        #expect(steps == [.retry(reason), .stop(reason)])
    }

    @Test("after the source's retention the log restarts with the batch that holds its log start")
    func retention() throws {
        var copy = PartitionCopy(end: Offset(3), last: try batch(at: 0))
        _ = copy.takeLogStart(Offset(5_000_000_001), now: .zero, patience: .zero)
        let first = try batch(at: 5_000_000_000)
        #expect(respond(&copy, [first]) == .restart(at: first.baseOffset))
    }

    @Test("the log is not dropped for a source that contradicts the copy or itself")
    func doubtfulRetention() throws {
        var copy = PartitionCopy(end: Offset(3), last: try batch(at: 0))
        _ = copy.takeLogStart(Offset(4), now: .zero, patience: .zero)
        #expect(respond(&copy, [], end: 0) == .retry("the source ends before its log start"))
        let other = try batch(at: 2)
        #expect(respond(&copy, [other]) == .stop("the source has diverged: it has other records at offset 2"))
    }

    @Test("a batch whose base offset has jumped beyond the source's end is not copied")
    func damagedBaseOffset() throws {
        var copy = PartitionCopy(end: Offset(3), last: nil)
        let moved = try batch(at: 1027)
        #expect(
            respond(&copy, [moved], end: 6)
                == .retry("the source sends a batch beyond its end, at offset 1027"))
    }

    @Test("the lag behind a source that is always ahead is the age of the end that was reached")
    func lag() {
        var lag = CopyLag(now: .zero)
        for second: Int64 in 1...10 {
            lag.noteEnds(source: Offset(second), copy: Offset(second - 1), at: .seconds(second))
        }
        lag.noteUnchanged(until: .seconds(10))
        #expect(lag.age(at: .seconds(10)) == .seconds(1))
    }
}
