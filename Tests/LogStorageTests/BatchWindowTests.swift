import LogStorage
import RecordFormat
import SystemIO
import Testing

/// A file in memory that records its reads.
private final class RecordedSource: BatchSource {
    var bytes: [UInt8]
    var failsNext = false
    private(set) var reads: [Range<Int>] = []

    init(_ bytes: [UInt8]) { self.bytes = bytes }

    func read(_ byteCount: Int, at position: Int64, into buffer: IOBuffer) throws(IOError) -> Int {
        reads.append(Int(position)..<Int(position) + byteCount)
        let found = Array(bytes.dropFirst(Int(position)).prefix(byteCount))
        if !found.isEmpty { buffer.copy(BufferSlice(IOBuffer(copying: found)), to: 0) }
        if exchange(&failsNext, with: false) { throw IOError(.read, "segment", .canceled) }
        return found.count
    }
}

struct BatchWindowTests {
    private let small: [UInt8]
    private let large: [UInt8]

    init() throws {
        func batch(valueByteCount: Int) throws -> [UInt8] {
            var builder = RecordBatchBuilder(codec: .none)
            let value = (0..<valueByteCount).map { UInt8(truncatingIfNeeded: $0) }
            builder.append(Record(offset: .zero, timestamp: Timestamp(1), value: value))
            return try builder.finish(compressor: Compressor())
        }
        (small, large) = (try batch(valueByteCount: 10), try batch(valueByteCount: 1000))
    }

    private func makeWindow(_ bytes: [UInt8], bufferByteCount: Int = 256) -> BatchWindow<RecordedSource> {
        BatchWindow(
            RecordedSource(bytes), upTo: Int64(bytes.count), buffer: IOBuffer(byteCount: bufferByteCount))
    }

    @Test("checksums are right wherever a batch crosses the end of the buffer, which does not grow")
    func checksums() throws {
        for size in RecordBatchHeader.byteCount...300 {
            var window = makeWindow(small + large + small, bufferByteCount: size)
            var position: Int64 = 0
            for batch in [small, large, small] {
                let header = try window.header(at: position).get()
                let checksum = try window.checksum(of: header, at: position)
                #expect(
                    header.byteCount == batch.count && checksum.value == header.crc && checksum.isComplete)
                position += Int64(batch.count)
            }
            #expect(window.buffer.byteCount == size)
        }
    }

    @Test("batches within the buffer need one read, and a larger batch makes the buffer grow")
    func reads() throws {
        var window = makeWindow(small + small + large)
        for position in [0, Int64(small.count)] {
            _ = try window.checksum(of: window.header(at: position).get(), at: position)
        }
        #expect(window.source.reads == [0..<256])
        let range = try window.load(large.count, at: Int64(2 * small.count))
        #expect(range.map(window.buffer.byte) == large)
    }

    @Test("a file that ends early gives an incomplete checksum, and a corrupt length allocates nothing")
    func shortFile() throws {
        var window = makeWindow(large)
        window.source.bytes.removeLast(1)
        let checksum = try window.checksum(of: window.header(at: 0).get(), at: 0)
        #expect(!checksum.isComplete)
        window = makeWindow(small)
        let range = try window.load(1 << 30, at: 0)
        #expect(range.count == small.count && window.buffer.byteCount == 256)
    }

    @Test("zeros are told apart from a torn header, also in a tail that is shorter than a header")
    func zeros() throws {
        let zeros = [UInt8](repeating: 0, count: RecordBatchHeader.byteCount)
        let tails: [([UInt8], Bool)] = [
            (zeros + [1], true), ([0, 0], true), (Array(zeros.dropLast()) + [1], false), ([0, 1], false),
        ]
        for (tail, isZero) in tails {
            var window = makeWindow(small + tail)
            let header = try window.header(at: Int64(small.count))
            #expect(throws: RecordBatchError.self) { try header.get() }
            let found = window.isZeroHeader(at: Int64(small.count))
            #expect(found == isZero)
        }
    }

    @Test("after a failed read, the bytes that it may have overwritten are read again")
    func failedRead() throws {
        var window = makeWindow(large + small)
        let first = try window.header(at: 0).get()
        window.source.failsNext = true
        let failed = try? window.header(at: Int64(large.count))
        #expect(failed == nil)
        let again = try window.header(at: 0).get()
        #expect(again.crc == first.crc)
    }

    @Test("a single batch is read without the bytes after it, and not at all if it exceeds its limit")
    func singleBatch() throws {
        var window = makeWindow(large + small)
        let refused = try window.readBatch(at: 0, available: large.count - 1)
        #expect(refused == .failure(.truncated(have: large.count - 1, need: large.count)))
        #expect(window.source.reads == [0..<RecordBatchHeader.byteCount])
        let header = try window.readBatch(at: 0, available: large.count).get()
        #expect((0..<header.byteCount).map(window.buffer.byte) == large)
        #expect(window.source.reads.last == 0..<large.count)
        window.source.bytes.removeLast(1)
        let cut = try window.readBatch(at: Int64(large.count), available: small.count)
        #expect(cut == .failure(.truncated(have: small.count, need: small.count)))
    }
}
