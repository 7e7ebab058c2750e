package import CommandLineKit
import DMQClient
import SystemIO

/// What passes through a broker that is measured from outside.
package enum TrafficKind: String, CaseIterable, Sendable {
    case produce
    case consume
    case endToEnd = "end-to-end"
    case mixed

    var writes: Bool { self != .consume }
    var reads: Bool { self != .produce }
}

/// `dmq-bench produce|consume|end-to-end|mixed`: loads one topic of a broker, ours or another.
package enum TrafficCommand {
    package static func description(_ kind: TrafficKind) -> CommandDescription {
        CommandDescription(
            name: "dmq-bench \(kind.rawValue)", summary: summary(kind),
            options: ClusterAccess.options + commonOptions + writingOptions + readingOptions
                + LoadSession.options,
            examples: examples(kind),
            notes: [
                "Works with any broker that serves the Kafka protocol, and takes the options of "
                    + "kafka-producer-perf-test and kafka-consumer-perf-test too. Client properties such as "
                    + "linger.ms apply, unless an option replaces them.",
                "With --rate, latency counts from a record's scheduled send time, so a stall shows in every "
                    + "record that it delays. Without --rate, one record in \(ProducerThread.sampledRecords) "
                    + "is timed, from when it is passed to the client.",
                LoadSession.exitStatuses,
            ])
    }

    /// - Returns: the exit status.
    package static func run(_ kind: TrafficKind, _ arguments: [String]) async throws -> Int32 {
        let habits = KafkaHabits(arguments)
        switch try CommandLineParser(description(kind)).parse(habits.arguments) {
        case .help(let text):
            try StandardStream.output.write(text)
            return 0
        case .run(let command):
            var setup = try TrafficOptions(kind, command, countsWarmUp: habits.countsWarmUp).setup
            setup.warnings += habits.warnings
            let output = command.textIfGiven("output")
            return try await LoadSession.run(setup, command, output: output) { run in
                try await run.open()
                let warnings = kind.writes ? overruledOptions(command, run.cluster) : []
                warnings.forEach(warn)
                try await run.warmUp(rate: run.workload.rate)
                var result = try await run.measure()
                result.notes += warnings
                return result
            }
        }
    }

    /// A warning for each option that cannot have an effect.
    static func idleOptions(_ kind: TrafficKind, _ command: ParsedCommand) -> [String] {
        var foreign = ((kind.writes ? [] : writingOptions) + (kind.reads ? [] : readingOptions)).map(\.name)
        if kind != .consume, kind.reads { foreign += ["group", "timeout"] }
        var warnings = foreign.filter(command.has).map { "--\($0) has no effect on \(kind.rawValue)" }
        let rivals = [
            ("duration", "records"), ("record-bytes", "payload-file"), ("compression-ratio", "payload-file"),
        ]
        for (name, winner) in rivals where kind.writes && command.has(name) && command.has(winner) {
            warnings.append("--\(name) has no effect with --\(winner)")
        }
        if command.has("payload-delimiter"), !command.has("payload-file") {
            warnings.append("--payload-delimiter has no effect without --payload-file")
        }
        return warnings
    }

    /// A warning for each option that a topic has overruled, because it was there already.
    private static func overruledOptions(_ command: ParsedCommand, _ cluster: ClusterFacts) -> [String] {
        [("partitions", cluster.partitionCount), ("replicas", cluster.replicaCount)].compactMap {
            name, count in
            guard command.has(name), command.integer(name) != count else { return nil }
            return "--\(name) has no effect: topic \(command.text("topic")) exists, and has \(count)"
        }
    }

    private static func summary(_ kind: TrafficKind) -> String {
        switch kind {
        case .produce: "Writes records to a broker as fast as possible, or at a fixed rate."
        case .consume: "Reads a topic from its beginning to its end."
        case .endToEnd: "Writes records at a fixed rate and measures the time until a consumer has them."
        case .mixed: "Writes and reads records at the same time."
        }
    }

    private static func examples(_ kind: TrafficKind) -> [CommandExample] {
        switch kind {
        case .produce:
            [
                CommandExample(
                    "dmq-bench produce --record-bytes 100 --records 5000000", "five million small records"),
                CommandExample(
                    "dmq-bench produce --connections 1000 --linger 0ms --rate 50000",
                    "many small producers"),
            ]
        case .consume: [CommandExample("dmq-bench consume --broker-pid 4711", "with the broker's CPU time")]
        case .endToEnd:
            [CommandExample("dmq-bench end-to-end --rate 1000 --duration 30s", "1,000 records per second")]
        case .mixed:
            [CommandExample("dmq-bench mixed --producers 10 --consumers 50", "50 consumers at the log's end")]
        }
    }

    private static let commonOptions = [
        CommandOption(
            "topic", short: "t", .text, default: "dmq-bench",
            summary: "topic to use; created if it is missing"),
        CommandOption(
            "connections", short: "c", .integer(1...100_000), default: "1",
            summary: "number of producers and of consumers, each with its own connections"),
        CommandOption(
            "records", aliases: ["num-records", "messages"], .integer(1...Int.max),
            summary: "records to measure, for which consume waits; --num-records includes the warm-up"),
        CommandOption(
            "output", short: "o", .text, placeholder: "FILE",
            summary: "write a result file for dmq-bench report"),
    ]

    private static let writingOptions = [
        CommandOption(
            "partitions", .integer(1...100_000), default: "6", summary: "partitions of a new topic"),
        CommandOption("replicas", .integer(1...1000), summary: "replicas of a new topic"),
        CommandOption("producers", .integer(1...100_000), summary: "number of producers [--connections]"),
        CommandOption(
            "rate", aliases: ["throughput"], .integer(1...1_000_000_000),
            summary: "records per second over all producers [unlimited; 1000 for end-to-end]"),
        CommandOption(
            "duration", .duration, default: "10s", summary: "time to write for, unless --records is given"),
        CommandOption(
            "warm-up", .duration, default: "1s",
            summary: "time to write before measuring; by default at most a tenth of --records"),
        CommandOption(
            "warm-up-records", aliases: ["warmup-records"], .integer(0...Int.max),
            summary: "records to write before measuring"),
        CommandOption(
            "record-bytes", aliases: ["record-size"], .byteCount, default: "1KiB",
            summary: "size of a record's value"),
        CommandOption(
            "compression-ratio", .text, placeholder: "NUMBER",
            summary: "how well the values compress, from 1 on [random letters, about 1.3]"),
        CommandOption(
            "payload-file", .text, placeholder: "FILE", summary: "take the values from the lines of a file"),
        CommandOption(
            "payload-delimiter", .text, summary: "what separates those values instead of line ends"),
        CommandOption(
            "keys", .integer(0...100_000_000), default: "0", summary: "distinct keys; 0 for no keys"),
        CommandOption("batch", .byteCount, default: "64KiB", summary: "maximum size of a batch"),
        CommandOption(
            "linger", .duration, summary: "time that a batch waits for more records [5ms; 0 for end-to-end]"),
        CommandOption(
            "codec", short: "z", .choice(ClientSettings.codecs.map(\.word)), default: "none",
            summary: "compression of the batches"),
        CommandOption("level", .integer(-131_072...22), summary: "compression level"),
        CommandOption(
            "acks", .choice(["0", "1", "all"]), default: "all",
            summary: "acknowledgement to wait for: none, the leader's, or that of all in-sync replicas"),
        CommandOption("no-idempotence", .flag, summary: "produce without idempotence"),
        CommandOption(
            "in-flight", .integer(1...1000), default: "5", summary: "requests in flight per connection"),
        CommandOption(
            "buffer", .byteCount, default: "32MiB", summary: "buffer for pending records per producer"),
        CommandOption("transactional-id", .text, placeholder: "ID", summary: "write in transactions"),
        CommandOption(
            "transaction-duration-ms", .integer(1...50_000),
            summary: "how long each transaction takes records [3000]"),
    ]

    private static let readingOptions = [
        CommandOption("consumers", .integer(1...100_000), summary: "number of consumers [--connections]"),
        CommandOption(
            "group", .text, placeholder: "GROUP", summary: "consume in this group, from its offsets on"),
        CommandOption(
            "timeout", .integer(1...86_400_000), placeholder: "MILLISECONDS", default: "10000",
            summary: "how long consume waits for the next of its --records"),
        CommandOption("fetch-min", .byteCount, default: "1", summary: "minimum size of a fetch response"),
        CommandOption(
            "fetch-size", .byteCount, default: "1MiB", summary: "maximum size of a partition in a response"),
        CommandOption(
            "fetch-wait", .duration, default: "500ms", summary: "time that the broker waits for --fetch-min"),
        CommandOption(
            "prefetch", .byteCount, default: "32MiB", summary: "bytes that each consumer fetches ahead"),
        CommandOption("no-checksums", .flag, summary: "do not verify the checksums of fetched batches"),
    ]
}
