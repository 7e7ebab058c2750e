import Base
import RecordFormat
import Testing

@Suite("Compressed records as a stream")
struct RecordStreamTests {
    /// A batch around `stored`, without a valid checksum.
    private static func batch(_ stored: [UInt8], _ codec: CompressionCodec, count: Int) throws -> (
        bytes: [UInt8], header: RecordBatchHeader
    ) {
        var writer = ByteWriter()
        writer.write([UInt8](repeating: 0, count: RecordBatchHeader.byteCount) + stored)
        writer.overwrite(Int32(writer.byteCount - RecordBatchHeader.lengthPrefixByteCount), at: 8)
        writer.overwrite(RecordBatchHeader.currentMagic, at: 16)
        writer.overwrite(BatchAttributes(codec: codec).rawValue, at: 21)
        writer.overwrite(Int32(count - 1), at: 23)
        writer.overwrite(Int32(count), at: 57)
        return (writer.bytes, try RecordBatchHeader(parsing: writer.bytes.span.bytes))
    }

    private static func encoded(_ records: [Record]) throws -> [UInt8] {
        var builder = RecordBatchBuilder()
        for (index, var record) in records.enumerated() {
            record.offset = Offset(Int64(index))
            builder.append(record)
        }
        return Array(try builder.finish(compressor: Compressor())[RecordBatchHeader.byteCount...])
    }

    private static func uniform(count: Int, valueByteCount: Int) throws -> [UInt8] {
        try encoded(
            (0..<count).map {
                Record(
                    offset: .zero, timestamp: Timestamp(Int64($0)),
                    value: [UInt8](repeating: UInt8($0), count: valueByteCount))
            })
    }

    /// Comparing large arrays takes seconds without optimization.
    private static func checksum(_ bytes: [UInt8]) -> UInt32 { CRC32C.checksum(bytes.span.bytes) }

    private static func summary(_ stored: [UInt8], _ codec: CompressionCodec, count: Int) throws
        -> RecordsSummary?
    {
        let (bytes, header) = try batch(stored, codec, count: count)
        return try? RecordBatch.validateRecords(
            bytes.span.bytes, header: header, decompressor: Decompressor())
    }

    @Test("a record that is split at any byte, valid or damaged, is judged as without compression")
    func splitRecords() throws {
        var random = RandomRecords(seed: 31)
        let headers = [RecordHeader("a", nil), RecordHeader("long", random.bytes(70))]
        let valid = try Self.encoded([
            Record(offset: .zero, timestamp: Timestamp(5), key: [1, 2], value: nil, headers: headers),
            Record(offset: .zero, timestamp: Timestamp(1 << 50), value: random.bytes(20)),
        ])
        var refusedCount = 0
        for round in 0..<1500 {
            var plain = valid
            if round >= valid.count { plain[random.int(0...(plain.count - 1))] = UInt8(random.int(0...255)) }
            // Each block of snappy becomes a window of its own.
            let cut = round % valid.count
            let stored =
                try CodecTests.compress(Array(plain[..<cut]), .snappy)
                + CodecTests.compress(Array(plain[cut...]), .snappy)
            let expected = try Self.summary(plain, .none, count: 2)
            #expect(try Self.summary(stored, .snappy, count: 2) == expected, "round \(round)")
            if expected == nil { refusedCount += 1 }
        }
        #expect(refusedCount > 50)
    }

    @Test("wrong counts and the bound are found beyond the first window", arguments: CodecTests.codecs)
    func beyondWindow(codec: CompressionCodec) throws {
        let plain = try Self.uniform(count: 20, valueByteCount: 150_000)
        let stored = try CodecTests.compress(plain, codec)
        #expect(try Self.summary(stored, codec, count: 20)?.byteCount == plain.count)
        #expect(try Self.summary(stored, codec, count: 19) == nil)
        #expect(try Self.summary(stored, codec, count: 21) == nil)
        let (bytes, header) = try Self.batch(stored, codec, count: 20)
        func validate(_ bound: Int) throws {
            try RecordBatch.validateRecords(
                bytes.span.bytes, header: header, decompressor: Decompressor(), maximumByteCount: bound)
        }
        try validate(plain.count)
        #expect(
            throws: RecordBatchError.decompressedTooLarge(codec: codec, maximumByteCount: plain.count - 1)
        ) {
            try validate(plain.count - 1)
        }
    }

    @Test("a cursor reads a batch that is larger than its memory", arguments: [CompressionCodec.lz4, .zstd])
    func largeBatch(codec: CompressionCodec) throws {
        let plain = try Self.uniform(count: 12, valueByteCount: 3_000_000)
        let (bytes, header) = try Self.batch(CodecTests.compress(plain, codec), codec, count: 12)
        let decompressor = Decompressor(maximumByteCount: 32 << 20)
        let records = try RecordBatch.records(
            of: bytes.span.bytes, header: header, decompressor: decompressor)
        #expect(try Self.checksum(Self.encoded(records)) == Self.checksum(plain))
    }

    @Test(
        "records of several pieces are recompressed, and the work stops at the bound",
        arguments: [CompressionCodec.gzip, .lz4], CompressionCodec.allCases)
    func recompression(sent: CompressionCodec, stored: CompressionCodec) throws {
        let plain = try Self.uniform(count: 20, valueByteCount: 150_000)
        let (bytes, header) = try Self.batch(CodecTests.compress(plain, sent), sent, count: 20)
        let (decompressor, compressor) = (Decompressor(), Compressor())
        let summary = try RecordBatch.validateRecords(
            bytes.span.bytes, header: header, decompressor: decompressor)
        func recompress(_ bound: Int) throws -> Recompression {
            try RecordBatch.recompressed(
                bytes.span.bytes, header: header, summary: summary, codec: stored, level: nil,
                maximumByteCount: bound, decompressor: decompressor, compressor: compressor)
        }
        guard case .tooLarge(let reached) = try recompress(100), case .batch(let new) = try recompress(.max)
        else {
            Issue.record("the bound has no effect, or the batch was refused")
            return
        }
        #expect(reached < plain.count)
        try RecordBatch.validate(new.span.bytes, header: RecordBatchHeader(parsing: new.span.bytes))
        let found = try CodecTests.decompress(Array(new[RecordBatchHeader.byteCount...]), stored)
        #expect(Self.checksum(found) == Self.checksum(plain))
    }

    @Test("an LZ4 frame that was not read to its end does not spoil the next one")
    func abandonedLZ4() throws {
        // It states a content size of 3 bytes, and ends after its header.
        let cut: [UInt8] = [4, 34, 77, 24, 104, 64, 3, 0, 0, 0, 0, 0, 0, 0, 135]
        let decompressor = Decompressor()
        #expect(throws: RecordBatchError.decompressionFailed(codec: .lz4, reason: .truncated)) {
            try CodecTests.decompress(cut, .lz4, decompressor)
        }
        #expect(try CodecTests.decompress(CodecTests.compress([1, 2], .lz4), .lz4, decompressor) == [1, 2])
    }

    @Test("framing that Java cannot read is refused from producers, and stays readable")
    func framing() throws {
        let plain = try Self.uniform(count: 2, valueByteCount: 30)
        func expectRefusal(_ codec: CompressionCodec, _ change: (inout [UInt8]) -> Void) throws {
            var stored = try CodecTests.compress(plain, codec)
            let portable = try Self.batch(stored, codec, count: 2)
            try RecordBatch.validateFraming(portable.bytes.span.bytes, header: portable.header)
            change(&stored)
            let (bytes, header) = try Self.batch(stored, codec, count: 2)
            #expect(throws: RecordBatchError.refusedFromProducer(.unportableFraming(codec))) {
                try RecordBatch.validateFraming(bytes.span.bytes, header: header)
            }
            #expect(try CodecTests.decompress(stored, codec) == plain)
        }
        // Linked blocks, with the checksum of that header.
        try expectRefusal(.lz4) { $0.replaceSubrange(4..<7, with: [0x40, 0x40, 0xC0]) }
        try expectRefusal(.lz4) { $0.insert(contentsOf: [0, 0, 0, 0x80], at: 7) }
        try expectRefusal(.snappy) { $0[11] = 0 }
        // A window of 256 MiB, and a content size of four bytes.
        try expectRefusal(.zstd) { $0.replaceSubrange(4..<6, with: [0x80, 18 << 3, $0[5], 0, 0, 0]) }
    }
}
