import CommandLineKit
import Testing

@testable import BenchProgram

private func parse(_ arguments: String...) throws -> BrokerOptions {
    let request = try CommandLineParser(BenchCommand.description).parse(["broker", "all"] + arguments)
    guard case .run(let command) = request else {
        Issue.record("not a command: \(arguments)")
        return BrokerOptions()
    }
    return BrokerOptions(command)
}

@Suite("dmq-bench broker")
struct BrokerBenchTests {
    @Test("options that are not given are those of a fresh BrokerOptions, and a smoke run is small")
    func options() throws {
        #expect(try parse() == BrokerOptions())
        let small = try parse("--smoke", "--producers", "7", "--set", "a=b", "--set", "c=d")
        #expect(small.totalByteCount < 1 << 24 && small.suite.runCount == 1)
        #expect(small.smallBatches.producerCount == 7 && small.settings == ["a=b", "c=d"])
        #expect(try parse("--duration", "1500us").durationNanoseconds == 1_500_000)
        #expect(try parse("--duration", "2m").durationNanoseconds == 120_000_000_000)
    }

    @Test(
        "a run has equally many whole batches for each partition", arguments: [1, 6, 256],
        [100, 1024, 60_000])
    func sizes(partitionCount: Int, recordByteCount: Int) {
        var options = BrokerOptions()
        options.partitionCount = partitionCount
        options.recordByteCount = recordByteCount
        #expect(options.fault == nil)
        for count in [options.batchCount, options.warmUpBatchCount] {
            #expect(count > 0 && count.isMultiple(of: partitionCount))
        }
        let byteCount = options.batchCount * options.recordsPerBatch * recordByteCount
        #expect(byteCount > options.totalByteCount * 9 / 10 && byteCount <= options.totalByteCount)
        #expect(options.recordsPerBatch * (recordByteCount + 10) + 61 <= options.batchByteCount)
    }

    @Test("options that do not fit together are refused")
    func faults() throws {
        #expect(try parse("--record-bytes", "64KiB").fault?.contains("--record-bytes") == true)
        #expect(try parse("--batch-bytes", "2MiB").fault?.contains("--batch-bytes") == true)
        #expect(try parse("--fetch-bytes", "1KiB").fault?.contains("--fetch-bytes") == true)
        #expect(try parse("--total-bytes", "64KiB").fault?.contains("--total-bytes") == true)
    }
}
