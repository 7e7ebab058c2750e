import Base
internal import CommandLineKit
import LogStorage
internal import TextFormats

/// `dmq-bench queue`: measures share groups on a broker of its own.
enum QueueCommand {
    private enum Scenario: String, CaseIterable { case throughput, members, delayed }

    static let description = CommandDescription(
        name: "dmq-bench queue",
        summary: "Measures share groups on one partition of a broker that it starts.",
        options: [
            CommandOption(
                "scenario", .choice(Scenario.allCases.map(\.rawValue)), default: "throughput",
                summary: "what to measure"),
            CommandOption(
                "records", .integer(10...100_000_000), default: "1000000", summary: "number of records"),
            CommandOption("record-bytes", .integer(1...100_000), default: "100", summary: "size of a value"),
            CommandOption(
                "locks", .integer(100...10_000), default: "2000", summary: "records in flight at most"),
            CommandOption("members", .integer(1...200), default: "64", summary: "members: the largest group"),
            CommandOption("work", .duration, default: "20ms", summary: "members: the time for one record"),
            CommandOption(
                "delay", .duration, default: "8s", summary: "delayed: the time of the first record"),
            CommandOption(
                "rate", .integer(1...100_000_000), default: "100000",
                summary: "delayed: records due per second"),
            CommandOption(
                "jitter", .duration, default: "10ms", summary: "delayed: a random addition to each time"),
            CommandOption(
                "server", .text, placeholder: "PATH", summary: "the dmq program; default: the one beside this"
            ),
            CommandOption(
                "set", .text, placeholder: "KEY=VALUE", repeats: true, summary: "a setting of the broker"),
            CommandOption(
                "directory", .text, placeholder: "PATH", default: "/var/tmp",
                summary: "where the broker stores data"),
            CommandOption("json", .flag, summary: "print JSON, one object per line"),
        ],
        examples: [
            CommandExample("dmq-bench queue", "a consumer group, a share group, and one with a stuck record"),
            CommandExample("dmq-bench queue --scenario members", "1 to 64 slow members"),
            CommandExample(
                "dmq-bench queue --scenario delayed", "memory and lateness, also for a tenth of the records"),
        ])

    static func run(_ command: ParsedCommand) async throws {
        show(try await measure(command), asJSON: command.flag("json"))
    }

    private static func measure(_ command: ParsedCommand) async throws -> [QueueBenchmark.Row] {
        let count = command.integer("records")
        switch Scenario(rawValue: command.text("scenario")) ?? .throughput {
        case .throughput: return try await QueueBenchmark(command).throughput(count: count)
        case .members: return try await QueueBenchmark(command).slowMembers()
        case .delayed:
            // Each size has a new broker, whose memory has not grown yet.
            let small = try await QueueBenchmark(command).delayed(count: count / 10)
            return [small, try await QueueBenchmark(command).delayed(count: count)]
        }
    }

    private static func show(_ rows: [QueueBenchmark.Row], asJSON: Bool) {
        var columns: [(title: String, alignment: TextTable.Alignment)] = [("", .left)]
        for figure in rows[0].figures { columns.append((figure.key, .right)) }
        var table = TextTable(columns: columns)
        for row in rows {
            table.append([row.name] + row.figures.map { DecimalText.format($0.value, significantDigits: 3) })
            guard asJSON else { continue }
            printJSON { json in
                json.field("what", row.name)
                for (name, value) in row.figures { json.field(name, value) }
            }
        }
        if !asJSON { print(table.text, terminator: "") }
    }
}
