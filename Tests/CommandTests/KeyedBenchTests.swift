import Base
import CommandLineKit
import DMQClient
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

/// The figures of each result of a smoke run, by name.
private func smokeOnce(_ arguments: [String], duration: String) throws -> [[String: NSDictionary]] {
    let directory = TemporaryDirectory()
    let run = try Programs.run(
        Programs.built("dmq-bench"),
        ["broker"] + arguments + ["--smoke", "--json", "--duration", duration, "--directory", directory.path])
    #expect(run.status == 0, "\(run.errors)")
    #expect(try FileManager.default.contentsOfDirectory(atPath: directory.path).isEmpty)
    return try run.objects().map { result in
        let figures = try #require(result["figures"] as? [NSDictionary])
        return Dictionary(uniqueKeysWithValues: figures.map { ($0["name"] as? String ?? "", $0) })
    }
}

/// Repeats a run for ten seconds if the first one was too short for a slow machine.
private func smoke(
    _ arguments: String..., duration: String = "1s",
    needing isComplete: ([[String: NSDictionary]]) throws -> Bool = { _ in true }
) throws -> [[String: NSDictionary]] {
    let short = try smokeOnce(arguments, duration: duration)
    return try isComplete(short) ? short : smokeOnce(arguments, duration: "10s")
}

/// A figure is missing if nothing was acknowledged.
private func has(_ name: String, _ figures: [String: NSDictionary]) -> Bool {
    figures[name]?["median"] is Double && figures[name]?["baselineMedian"] is Double
}

/// The medians of dmq and of the baseline.
private func medians(_ name: String, _ figures: [String: NSDictionary]) throws -> [Double] {
    try ["median", "baselineMedian"].map { try #require(figures[name]?[$0] as? Double, "\(name)") }
}

@Suite("dmq-bench broker workload, keyed and backfill")
struct KeyedBenchTests {
    @Test("any workload runs over TLS on three nodes, and leaves a result file for each run")
    func workload() throws {
        let results = TemporaryDirectory()
        let figures = try #require(
            smoke(
                "workload", "--workload", "tls-keyed", "--tls", "--nodes", "3", "--partitions", "6", "--rate",
                "200", "--results", results.path, "--set", "offsets.topic.num.partitions=1"
            ).first)
        for name in ["lasting throughput", "end to end p99", "cores of the brokers", "cores of the load"] {
            #expect(try medians(name, figures).allSatisfy { $0 > 0 }, "\(name)")
        }
        let files = try FileManager.default.contentsOfDirectory(atPath: results.path)
        #expect(files.sorted() == ["dmq-1.json", "dmq-page-cache-1.json"])
        for (file, durability) in [("dmq-1", "synced"), ("dmq-page-cache-1", "page-cache")] {
            let data = try Data(contentsOf: URL(filePath: "\(results.path)/\(file).json"))
            let result = try #require(try JSONSerialization.jsonObject(with: data) as? [String: Any])
            let settings = try #require(result["settings"] as? [String: String])
            #expect(settings["security"] == "TLS" && settings["replicas"] == "3")
            #expect(settings["dmq.ack.durability"] == durability)
        }
    }

    @Test("a missing or unknown workload is refused before a node starts")
    func wrongWorkload() throws {
        for (arguments, words) in [([], "--workload"), (["--workload", "nothing"], "built-in workloads")] {
            let run = try Programs.run(
                Programs.built("dmq-bench"), ["broker", "workload", "--server", "/nowhere"] + arguments)
            #expect(run.status == 2 && run.errors.contains(words), "\(run.errors)")
        }
    }

    @Test("a keyed run at a rate includes rolls and deletions, and stands beside three C programs")
    func atRate() throws {
        // A deletion follows several syncs, so a busy disk needs a longer run.
        let results = try smoke("keyed", "--nodes", "1", "--pace", "rate") {
            try medians("segment deletions", $0.first ?? [:]).reduce(0, +) > 0
        }
        let figures = try #require(results.first)
        for name in ["acknowledged p50", "acknowledged p99, worst second", "CPU per batch"] {
            #expect(try medians(name, figures).allSatisfy { $0 > 0 }, "\(name)")
            let references = try #require(figures[name]?["references"] as? [String: Double])
            #expect(references.keys.sorted() == ["C cache", "C journal", "C syncs"])
            #expect(references.values.allSatisfy { $0 > 0 }, "\(name)")
        }
        for name in ["segment rolls", "segment deletions"] {
            #expect(try medians(name, figures).reduce(0, +) > 0, "\(name)")
        }
    }

    @Test("on a modelled volume a run reports sync times, the journal's work and the way to a consumer")
    func modelledDisk() throws {
        func frames(_ figures: [String: NSDictionary]?) -> Double {
            figures?["frames of a journal"]?["median"] as? Double ?? 0
        }
        // A journal is created only after some syncs have overlapped.
        let results = try smoke(
            "keyed", "--nodes", "1", "--rate", "2000", "--disk", "model", "--lanes", "3", "--consumers", "1"
        ) { frames($0.first) >= 1 }
        let figures = try #require(results.first)
        #expect(figures["sync time of the disk"]?["median"] as? Double == 1000)
        #expect(figures["added to p50"] != nil && figures["write requests"] == nil)
        // No frame can take less than the volume's millisecond, and at most four overlap.
        #expect((1...4000).contains(frames(figures)))
        #expect(try medians("end to end p50", figures).allSatisfy { $0 > 0 })
    }

    @Test("three nodes without a rate limit are compared with another build")
    func unlimited() throws {
        let results = try smoke(
            "keyed", "--nodes", "3", "--pace", "unlimited", "--baseline-server", Programs.built("dmq").path)
        let figures = try #require(results.first)
        #expect(try medians("throughput", figures).allSatisfy { $0 > 0 })
        #expect(figures["records, worst second"] != nil)
    }

    @Test(
        "the cost of batches is measured with single records and with larger batches; --set overrides rolls")
    func batchCost() throws {
        let results = try smoke(
            "batch-cost", "--nodes", "1", "--set", "log.roll.ms=3600000", "--set", "log.roll.jitter.ms=0"
        ) { $0.allSatisfy { has("records per batch", $0) } }
        try #require(results.count == 2)
        #expect(try medians("records per batch", results[0]) == [1, 1])
        #expect(try medians("records per batch", results[1]).allSatisfy { $0 > 1 })
        #expect(try medians("segment rolls", results[0]) == [0, 0])
    }

    @Test("a backfill runs beside a producer and a tail consumer, and not in the baseline")
    func backfill() throws {
        let figures = try #require(smoke("backfill").first)
        for name in ["acknowledged p50", "tail consumer p50", "tail consumer p99, worst second"] {
            #expect(try medians(name, figures).allSatisfy { $0 > 0 }, "\(name)")
        }
        #expect(figures["backfill"]?["median"] as? Double ?? 0 > 0)
        #expect(figures["backfill"]?["baselineMedian"] is NSNull)
    }

    @Test("a scrub is measured alone and beside a producer, and a repair copies less than its segment")
    func scrub() throws {
        let results = try smoke("scrub", duration: "200ms") { $0.contains { has("acknowledged p99", $0) } }
        try #require(results.count == 3)
        #expect(
            try (medians("throughput", results[0]) + medians("acknowledged p99", results[1])).allSatisfy {
                $0 > 0
            })
        let bytes = try medians("bytes", results[2])
        #expect(bytes[0] > 0 && bytes[0] < bytes[1])
    }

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
