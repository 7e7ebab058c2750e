internal import CommandLineKit
import DMQClient

/// `dmq-bench produce|consume|end-to-end|mixed`: measures a broker from outside, ours or another.
enum TrafficCommand {
    static func description(_ kind: TrafficKind) -> CommandDescription {
        CommandDescription(
            name: "dmq-bench \(kind.rawValue)", summary: summary(kind), options: options,
            examples: examples(kind),
            notes: [
                "Works with any broker that serves the Kafka protocol.",
                "With --rate, latency counts from a record's scheduled send time, so a stall shows in every "
                    + "record that it delays. Without --rate, one record in \(TrafficOptions.sampledRecords) "
                    + "is timed, from when it is passed to the client.",
                "Exit status: 0 success, 1 failure or lost records, 2 usage error.",
            ])
    }

    static func run(_ kind: TrafficKind, _ arguments: [String]) async throws -> Int32 {
        switch try CommandLineParser(description(kind)).parse(arguments) {
        case .help(let text):
            print(text, terminator: "")
            return 0
        case .run(let command):
            let result = try await TrafficRun(TrafficOptions(kind, command)).run()
            print(command.flag("json") ? result.json : result.text, terminator: "")
            return result.isClean ? 0 : 1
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

    private static let options =
        ClusterAccess.options + [
            CommandOption(
                "topic", short: "t", .text, default: "dmq-bench",
                summary: "topic to use; created if it is missing"),
            CommandOption(
                "partitions", .integer(1...100_000), default: "6",
                summary: "partitions, if the topic is created"),
            CommandOption("replicas", .integer(1...1000), summary: "replicas, if the topic is created"),
            CommandOption("record-bytes", .byteCount, default: "1KiB", summary: "size of a record's value"),
            CommandOption(
                "keys", .integer(0...100_000_000), default: "0", summary: "distinct keys; 0 for no keys"),
            CommandOption("batch", .byteCount, default: "64KiB", summary: "maximum size of a batch"),
            CommandOption(
                "linger", .duration,
                summary: "time that a batch waits for more records [5ms; 0 for end-to-end]"),
            CommandOption(
                "codec", short: "z", .choice(StorageOptions.codecs.map(\.name)), default: "none",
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
            CommandOption(
                "connections", short: "c", .integer(1...100_000), default: "1",
                summary: "number of producers and of consumers, each with its own connection and thread"),
            CommandOption(
                "producers", .integer(1...100_000), summary: "number of producers [--connections]"),
            CommandOption(
                "consumers", .integer(1...100_000), summary: "number of consumers [--connections]"),
            CommandOption(
                "rate", .integer(1...1_000_000_000),
                summary: "records per second over all producers [unlimited; 1000 for end-to-end]"),
            CommandOption("records", .integer(1...Int.max), summary: "stop after writing this many records"),
            CommandOption(
                "duration", .duration, default: "10s", summary: "time to write for, unless --records is given"
            ),
            CommandOption("warm-up", .duration, default: "1s", summary: "time to write before measuring"),
            CommandOption("fetch-min", .byteCount, default: "1", summary: "minimum size of a fetch response"),
            CommandOption(
                "fetch-wait", .duration, default: "500ms",
                summary: "time that the broker waits for --fetch-min"),
            CommandOption(
                "prefetch", .byteCount, default: "32MiB", summary: "bytes that each consumer fetches ahead"),
            CommandOption("no-checksums", .flag, summary: "do not verify the checksums of fetched batches"),
            CommandOption(
                "broker-pid", .integer(1...Int.max),
                summary: "process ID of a local broker, to report its CPU time"),
            CommandOption("json", .flag, summary: "print JSON"),
            CommandOption("no-progress", .flag, summary: "show no progress on the terminal"),
        ]
}
