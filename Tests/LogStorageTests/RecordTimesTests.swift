import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

/// The times that retention and searches go by are those of the records, whatever a client's header says.
@Suite("The largest time of a batch")
struct RecordTimesTests {
    private func batch(
        _ times: [Int64], codec: CompressionCodec = .none, stated: Int64? = nil
    ) throws -> BufferSlice {
        var builder = RecordBatchBuilder(codec: codec)
        for (index, time) in times.enumerated() {
            builder.append(
                Record(offset: Offset(Int64(index)), timestamp: Timestamp(time), value: [1, 2, 3]))
        }
        let slice = BufferSlice(IOBuffer(copying: try builder.finish(compressor: Compressor())))
        if let stated {
            var bytes = slice.buffer.mutableBytes(slice.range)
            RecordBatch.setMaxTimestamp(Timestamp(stated), in: &bytes)
        }
        return slice
    }

    private func settings(_ change: (inout LogConfiguration) -> Void = { _ in }) -> LogConfiguration {
        var settings = LogFixture.smallSegments()
        settings.timestampAfterMaximumMilliseconds = .max
        change(&settings)
        return settings
    }

    @Test(
        "is that of its records",
        arguments: [
            (CompressionCodec.none, -1, 2000), (.none, 5, 2000), (.none, 9000, 2000), (.zstd, -1, 2000),
            (.zstd, 5, 2000), (.zstd, 9000, 2000), (.gzip, -1, 2000),
        ] as [(CompressionCodec, Int64, Int64)])
    func largest(codec: CompressionCodec, stated: Int64, expected: Int64) throws {
        let fixture = try LogFixture(configuration: settings())
        let log = try fixture.open()
        _ = try log.appendAsLeader(
            batch([1000, 2000, 1500], codec: codec, stated: stated), leaderEpoch: LeaderEpoch(0),
            durably: true)
        fixture.settle()
        let slice = try #require(try log.read(from: .zero, maximumByteCount: 1 << 20, limit: .logEnd).slice)
        let buffer = IOBuffer(byteCount: slice.byteCount)
        _ = try slice.file.read(into: buffer, 0..<slice.byteCount, at: slice.position)
        let header = try RecordBatchHeader(parsing: buffer.bytes)
        try RecordBatch.validate(buffer.bytes, header: header)
        #expect(header.maxTimestamp == Timestamp(expected))
        #expect(try log.search.offset(forTimestamp: Timestamp(2000), limit: .logEnd)?.offset == Offset(1))
    }

    @Test("is right in batches that the log compresses anew")
    func recompressed() throws {
        let fixture = try LogFixture(
            configuration: settings { $0.compression = StoredCompression(.gzip) })
        let log = try fixture.open()
        _ = try log.appendAsLeader(
            batch([1000, 2000], stated: -1), leaderEpoch: LeaderEpoch(0), durably: true)
        fixture.settle()
        #expect(try log.search.offsetOfMaximumTimestamp(limit: .logEnd)?.timestamp == Timestamp(2000))
        #expect(try values(of: log).count == 2)
    }

    @Test("keeps records from the future out, also where the header hides them")
    func future() throws {
        let fixture = try LogFixture(configuration: settings { $0.timestampAfterMaximumMilliseconds = 1000 })
        let log = try fixture.open()
        let now = fixture.clock.wallClockMilliseconds()
        #expect(throws: LogError.self) {
            try log.appendAsLeader(
                batch([now, now + 5000], stated: now), leaderEpoch: LeaderEpoch(0), durably: true)
        }
        _ = try log.appendAsLeader(
            batch([now, now + 500]), leaderEpoch: LeaderEpoch(0), durably: true)
    }

    @Test("below a limit is found without what lies above it")
    func belowLimit() throws {
        let fixture = try LogFixture(configuration: settings())
        let log = try fixture.open()
        // They rise, with a peak every seventh record.
        let times = (0..<200).map { (number: Int64) -> Int64 in
            number % 7 == 3 ? number * 10 + 500 : number * 10
        }
        for time in times {
            _ = try log.appendAsLeader(batch([time]), leaderEpoch: LeaderEpoch(0), durably: true)
        }
        fixture.settle()
        for end in stride(from: 1, through: 200, by: 3) {
            log.advanceHighWatermark(to: Offset(Int64(end)))
            let largest = times[..<end].max() ?? 0
            let found = try log.search.offsetOfMaximumTimestamp(limit: .highWatermark)
            #expect(found?.timestamp == Timestamp(largest), "up to \(end)")
            #expect(found?.offset == Offset(Int64(times.firstIndex(of: largest) ?? -1)), "up to \(end)")
        }
    }
}
