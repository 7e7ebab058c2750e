import CommandLineKit
import Foundation
import Testing

@testable import BenchProgram

private func parse(_ arguments: String...) throws -> BrokerOptions {
    let request = try CommandLineParser(BenchCommand.description).parse(["broker", "keyed"] + arguments)
    guard case .run(let command) = request else {
        Issue.record("not a command: \(arguments)")
        return BrokerOptions()
    }
    return BrokerOptions(command)
}

@Suite("dmq-bench broker keyed")
struct KeyedBenchTests {
    @Test("options select among the twelve keyed loads, and contradictions are refused")
    func points() throws {
        let all = try parse().keyed.points
        #expect(all.count == 12)
        #expect(all.filter { $0.partitionCount == 1000 }.map(\.rate) == [20_000, nil, 5000, nil])
        let one = try parse("--nodes", "3", "--partitions", "2000", "--rate", "70", "--batch-bytes", "1")
        #expect(
            one.keyed.points == [KeyedPoint(nodeCount: 3, partitionCount: 2000, rate: 70, batchByteCount: 1)])
        #expect(one.keyedFault == nil && one.fault?.contains("--partitions") == true)
        #expect(try parse("--pace", "unlimited", "--rate", "70").keyedFault?.contains("--rate") == true)
        #expect(try parse("--kafka", "/nowhere").keyedFault?.contains("kafka-server-start.sh") == true)
        #expect(try parse("--duration", "0s").keyedFault?.contains("--duration") == true)
        #expect(try parse("--record-bytes", "4").keyedFault?.contains("--record-bytes") == true)
    }

    @Test("rolls, deletions and checkpoints are counted by the names that change during a run")
    func logChanges() throws {
        let directory = TemporaryDirectory()
        let files = FileManager.default
        func create(_ name: String) throws {
            try Data().write(to: URL(filePath: "\(directory.path)/\(name)"))
        }
        func rename(_ name: String, to other: String) throws {
            try files.moveItem(atPath: "\(directory.path)/\(name)", toPath: "\(directory.path)/\(other)")
        }
        try files.createDirectory(atPath: "\(directory.path)/t-0", withIntermediateDirectories: true)
        try create("t-0/0.log")
        let sample = try LogUpkeep.counted(in: [directory.path, "\(directory.path)/t-0"]) {
            for name in ["t-0/1.log", "t-0/1.index", "t-0/2.log", "new"] { try create(name) }
            try rename("t-0/0.log", to: "t-0/0.log.deleted")
            try files.removeItem(atPath: "\(directory.path)/t-0/0.log.deleted")
            try rename("new", to: "recovery-point-offset-checkpoint")
            return Sample()
        }
        #expect(LogUpkeep.metrics.map { $0.value(sample) } == [2, 1, 1])
    }
}
