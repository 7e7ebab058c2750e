import Base
internal import CommandLineKit
import DMQClient
import LoadGenerator
import SystemIO
internal import TextFormats

/// `dmq-bench topics`: measures the performance of a cluster's controller through client requests.
struct TopicsCommand {
    static let description = CommandDescription(
        name: "dmq-bench topics",
        summary: "Measures how fast a cluster's controller creates topics and changes settings.",
        options: ClusterAccess.options + [
            CommandOption(
                "count", .integer(1...1_000_000), default: "500", summary: "number of changes per measurement"
            ),
            CommandOption(
                "at-once", .integer(1...1000), default: "50",
                summary: "changes in flight in the concurrent measurement"),
            CommandOption("json", .flag, summary: "print JSON, one object per line"),
        ],
        examples: [CommandExample("dmq-bench topics -b 127.0.0.1:19092", "measure a cluster of dmq up")],
        notes: [
            "Works with any cluster that serves the Kafka protocol. The topics are deleted at the end."
        ])

    private let count: Int
    private let atOnce: Int
    private let isJSON: Bool
    private let admin: Admin

    static func run(_ command: ParsedCommand) async throws {
        try await withClient(ClusterAccess.configuration(command)) { client in
            try await TopicsCommand(
                count: command.integer("count"), atOnce: command.integer("at-once"),
                isJSON: command.flag("json"), admin: Admin(client)
            ).measure()
        }
    }

    private func measure() async throws {
        let prefix = "dmq-bench-\(SystemRandom.seed() & 0xFFFF_FFFF)-"
        let names = (0..<count).map { "\(prefix)\($0)" }
        let admin = admin
        try await run("topics made, one after the other", atOnce: 1) { number in
            try await make(names[number], admin)
        }
        // The smallest change that there is: one record.
        @Sendable func set(_ number: Int) async throws {
            try await admin.alterSettings(
                of: .topic(names[0]), [(name: "retention.ms", change: .set("\(100_000 + number)"))])
        }
        try await run("settings changed, one after the other", atOnce: 1, set)
        try await run("settings changed, \(atOnce) at once", atOnce: atOnce, set)
        for start in stride(from: 0, to: count, by: Self.deletedAtOnce) {
            _ = try await admin.deleteTopics(Array(names[start..<min(start + Self.deletedAtOnce, count)]))
        }
    }

    private static let deletedAtOnce = 500

    private func make(_ name: String, _ admin: Admin) async throws {
        let made = try await admin.createTopics([NewTopic(name, partitions: 1, replicationFactor: 1)])
        _ = try made[name]?.get()
    }

    /// Has `body` done `count` times by so many tasks, and prints how long that took.
    private func run(
        _ name: String, atOnce: Int, _ body: @escaping @Sendable (Int) async throws -> Void
    ) async throws {
        let clock = SystemClock()
        let start = clock.monotonicNanoseconds()
        let count = count
        let histogram = try await withThrowingTaskGroup(of: LatencyHistogram.self) { group in
            for task in 0..<min(atOnce, count) {
                group.addTask {
                    var histogram = LatencyHistogram()
                    for number in stride(from: task, to: count, by: atOnce) {
                        let began = clock.monotonicNanoseconds()
                        try await body(number)
                        histogram.record(clock.monotonicNanoseconds() - began)
                    }
                    return histogram
                }
            }
            var all = LatencyHistogram()
            for try await one in group { all.merge(one) }
            return all
        }
        let seconds = Double(clock.monotonicNanoseconds() - start) / 1e9
        show(name, histogram, perSecond: Double(count) / seconds)
    }

    private func show(_ name: String, _ histogram: LatencyHistogram, perSecond: Double) {
        let times = [50.0, 99, 99.9].map { histogram.percentile($0) }
        if isJSON {
            return printJSON { json in
                json.field("what", name)
                json.field("count", count)
                json.field("perSecond", perSecond)
                json.field("p50Milliseconds", Double(times[0]) / 1e6)
                json.field("p99Milliseconds", Double(times[1]) / 1e6)
                json.field("p999Milliseconds", Double(times[2]) / 1e6)
            }
        }
        let shown = times.map { DurationText.format(nanoseconds: $0) }
        print(
            "\(name): \(DecimalText.format(perSecond, significantDigits: 3)) a second, p50 \(shown[0]), "
                + "p99 \(shown[1]), p99.9 \(shown[2])")
    }
}
