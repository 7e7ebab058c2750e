import CommandLineKit
import Testing

@testable import BenchProgram

@Suite("dmq-bench broker small-batches")
struct SmallBatchBenchTests {
    @Test(
        "a load that cannot run is refused with the option to change",
        arguments: [
            (["--partitions", "23"], "--request-batches"), (["--beside", "other"], "--baseline-server"),
            (["--beside", "kafka"], "--kafka"), (["--idempotent", "--in-flight", "6"], "--in-flight"),
            (["--record-bytes", "64KiB"], "--producers"), (["--consumers", "301"], "--consumers"),
            (["--disk", "cloud"], "--disk"), (["--pace", "rate"], "--rate"),
        ])
    func refusals(arguments: [String], option: String) throws {
        let parser = CommandLineParser(BenchCommand.description)
        guard case .run(let command) = try parser.parse(["broker", "small-batches"] + arguments) else {
            Issue.record("not a command")
            return
        }
        let options = BrokerOptions(command)
        #expect(options.smallBatches.fault(with: options)?.contains(option) == true)
    }

    @Test("each side has its range, and its ratios are those of runs in the same round")
    func ranges() throws {
        func runs(_ milliseconds: UInt64...) -> [Sample] {
            milliseconds.map { Sample(wallNanoseconds: $0 * 1_000_000) }
        }
        let figure = try #require(
            Figure(.elapsed, ours: runs(4, 2, 9), baseline: runs(1, 2, 3), references: [runs(8, 1, 9), []]))
        #expect(figure.ours.range == 2...9 && figure.baseline.values?.range == 1...3)
        #expect(figure.baseline.ratios?.range == 1...4 && figure.ratio == 3)
        #expect(figure.references.map(\.ratios?.range) == [0.5...2, nil])
    }
}
