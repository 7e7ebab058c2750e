import RecordFormat
import Testing

@testable import AdminHTTP

extension RecordFilter {
    /// Both steps, as a search takes them.
    fileprivate func matches(_ record: Record) -> Bool {
        var builder = RecordBatchBuilder(codec: .none)
        builder.append(record)
        do {
            let batch = try builder.finish(compressor: Compressor())
            let bytes = batch.span.bytes
            var cursor = try RecordCursor(
                bytes, header: RecordBatchHeader(parsing: bytes),
                decompressor: Decompressor(maximumByteCount: 1024))
            if let view = try cursor.next(), mayMatch(view) { return matches(candidate: record) }
        } catch {
            Issue.record(error)
        }
        return false
    }
}

@Suite("Search in records")
struct RecordFilterTests {
    private let record = Record(
        offset: .zero, timestamp: Timestamp(100), key: Array("order-17".utf8), value: Array("aab".utf8),
        headers: [RecordHeader("source", Array("shop".utf8)), RecordHeader("empty", nil)])

    @Test("text is found wherever it stands, and all conditions have to hold")
    func conditions() {
        #expect(RecordFilter().matches(record))
        #expect(RecordFilter(key: "order").matches(record))
        #expect(RecordFilter(key: "17").matches(record))
        #expect(RecordFilter(value: "ab").matches(record))
        #expect(!RecordFilter(value: "abb").matches(record))
        #expect(!RecordFilter(value: "aabb").matches(record))
        #expect(!RecordFilter(key: "Order").matches(record))
        #expect(!RecordFilter(key: "17", value: "x").matches(record))
        #expect(RecordFilter(lastTimestamp: 100).matches(record))
        #expect(!RecordFilter(lastTimestamp: 99).matches(record))
    }

    @Test("headers are found by name, and by text in their values")
    func headers() {
        #expect(RecordFilter(header: "source").matches(record))
        #expect(RecordFilter(header: "source=sho").matches(record))
        #expect(RecordFilter(header: "empty").matches(record))
        #expect(!RecordFilter(header: "empty=x").matches(record))
        #expect(!RecordFilter(header: "sourc").matches(record))
        #expect(!RecordFilter(header: "source=mail").matches(record))
    }

    @Test("a null key or value contains nothing")
    func null() {
        let tombstone = Record(offset: .zero, timestamp: Timestamp(0))
        #expect(!RecordFilter(key: "").matches(tombstone))
        #expect(!RecordFilter(value: "a").matches(tombstone))
    }

    @Test("cut text ends between two characters, other bytes anywhere")
    func cutText() {
        let text = Array("aü🙂".utf8)
        #expect(
            (0...7).map { RecordJSON.cut(text, $0)?.count } == [0, 1, 1, 3, 3, 3, 3, 7])
        #expect(RecordJSON.cut([0xFF, 0xFE, 0xFD], 2) == [0xFF, 0xFE])
        #expect(RecordJSON.cut(nil, 2) == nil)
    }
}
