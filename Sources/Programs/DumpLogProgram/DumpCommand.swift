internal import CommandLineKit
import SystemIO

/// The program: parses its arguments and prints the files that they name.
package enum DumpCommand {
    static let description = CommandDescription(
        name: "dmq-dump-log",
        summary:
            "Looks into log directories, partitions and single files, dmq's and Kafka's; changes nothing.",
        options: options,
        arguments: CommandArguments(
            "PATH", count: 1...1_000_000,
            "log directories, partitions' directories, or files of them, also .deleted, .cleaned or .swap; "
                + "or the URL of tiered storage, or of a segment in it"
        ),
        examples: [
            CommandExample("dmq-dump-log /var/lib/dmq/events-0", "batches, index entries, producers, epochs"),
            CommandExample(
                "dmq-dump-log --print-data-log --offset 1000 --max-batches 1 /var/lib/dmq/events-0",
                "the records of the batch that holds offset 1000"),
            CommandExample(
                "dmq-dump-log --print-data-log --json --format base64 --from-time 2026-01-31T12:00 events-0",
                "records from a time on, one JSON object a line"),
            CommandExample(
                "dmq-dump-log --verify /var/lib/dmq", "checks every file, every batch, every record"),
            CommandExample(
                "dmq-dump-log /var/lib/dmq/dmq-journal-0", "a journal's frames, entries and batches"),
            CommandExample("dmq-dump-log s3://logs/main --topic events --partition 0", "remote segments"),
        ],
        notes: [
            "Positions are bytes from the beginning of a file; times are milliseconds since 1970, UTC.",
            "--verify counts records that are only in a journal as damage. The next start restores them.",
            "The options of kafka-dump-log work too, such as --files A,B and --deep-iteration.",
            "Exit status: 0 nothing is damaged, 1 something is, 2 used wrongly or a path cannot be read.",
        ])

    private static let formats = OptionKind.choice(ByteFormat.allCases.map(\.rawValue))

    private static let options = [
        CommandOption(
            "print-data-log", aliases: ["deep-iteration"], .flag,
            summary: "print records: offset, timestamp, key, value, headers"),
        CommandOption("format", formats, summary: "how keys and values are printed (text)"),
        CommandOption("key-format", formats, summary: "how keys are printed"),
        CommandOption("value-format", formats, summary: "how values and the values of headers are printed"),
        CommandOption(
            "raw", .flag, summary: "print records of the brokers' own topics undecoded, except secrets"),
        CommandOption(
            "cluster-metadata-decoder", .flag,
            summary: "as --print-data-log, and decode copies of __cluster_metadata too"),
        CommandOption("offsets-decoder", .flag, summary: "the same for __consumer_offsets"),
        CommandOption("transaction-log-decoder", .flag, summary: "the same for __transaction_state"),
        CommandOption("share-group-state-decoder", .flag, summary: "the same for __share_group_state"),
        CommandOption(
            "verify", aliases: ["verify-index-only", "index-sanity-check"], .flag,
            summary: "check all files with their records; print only problems and a summary"),
        CommandOption("json", .flag, summary: "print JSON, one object a line"),
        CommandOption(
            "offset", .integer(0...Int.max), placeholder: "OFFSET",
            summary: "begin with the batch that holds this offset, found by the index"),
        CommandOption(
            "from-time", .time,
            summary: "begin with the first batch since this time: 5m ago, 2026-01-31T23:59:59Z, or "
                + "milliseconds since 1970"),
        CommandOption("max-bytes", .byteCount, summary: "stop after so many bytes of each log file"),
        CommandOption(
            "max-batches", .integer(1...Int.max), summary: "stop after so many batches of each log file"),
        CommandOption("topic", .text, placeholder: "TOPIC", summary: "only this topic of a bucket"),
        CommandOption("partition", .integer(0...Int(Int32.max)), summary: "only this partition of a bucket"),
        CommandOption(
            "store", .text, placeholder: "KEY=VALUE", repeats: true,
            summary: "a setting dmq.remote.storage.KEY for the bucket"),
        CommandOption(
            "store-config", .text, placeholder: "FILE", summary: "a broker's settings, which have those"),
        CommandOption("no-progress", .flag, summary: "show no progress on the terminal"),
    ]

    /// Runs the program on the standard streams.
    /// - Returns: its exit status.
    package static func run(_ arguments: [String]) -> Int32 {
        run(arguments, PosixFileSystem(), error: { _ = try? StandardStream.error.write($0) }) {
            (text) throws(IOError) in try StandardStream.output.write(text)
        }
    }

    /// Runs the program.
    /// - Parameters:
    ///   - error: takes what is said on the standard error.
    ///   - output: takes whole lines of the output.
    /// - Returns: its exit status.
    static func run(
        _ arguments: [String], _ fileSystem: any FileSystem, error errorSink: @escaping (String) -> Void,
        output sink: @escaping DumpOutput.Sink
    ) -> Int32 {
        do {
            let words = try KafkaDumpHabits.rewrite(arguments) { errorSink("dmq-dump-log: \($0)\n") }
            switch try CommandLineParser(description).parse(words) {
            case .help(let text):
                try sink(text)
                return 0
            case .run(let command):
                let options = try DumpOptions(command)
                // Programs that read the JSON tell remarks and problems apart by their type.
                let output = DumpOutput(
                    writesJSON: options.writesJSON,
                    showsInformation: options.writesJSON || !options.verifies, errorSink: errorSink,
                    sink: sink)
                try DumpRun(options, fileSystem, output).run()
                return output.exitStatus
            }
        } catch {
            errorSink("dmq-dump-log: \(error)\n")
            return CommandLineError.exitStatus
        }
    }
}
