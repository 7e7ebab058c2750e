import Base
internal import CommandLineKit
package import CommandSupport
import DMQClient
import RecordFormat
internal import SchemaFormat
import SystemIO

/// `dmq produce`: writes records.
package enum ProduceCommand {
    package static let command = Subcommand(description: description) { command in
        var options = try ProduceOptions(command)
        let cluster = try ClientOptions.cluster(command, rack: command.textIfGiven("rack"))
        options.configuration.isRackAware = try command.has("rack") || cluster.properties.isRackAware()
        return try await ClientOptions.withClient(command, of: cluster) { client in
            try await ProduceRun(options, client).run()
            return 0
        }
    }

    private static let schemaOptions = SchemaChoice.options(for: .value) + SchemaChoice.options(for: .key)

    private static let description = CommandDescription(
        name: "produce", summary: "Writes lines of the standard input or of files as records.",
        options: ClientOptions.all + [
            ClientOptions.json,
            CommandOption(
                "file", .text, placeholder: "FILE", repeats: true,
                summary: "read this instead of the standard input"),
            CommandOption(
                "from-json", .flag, summary: "each line is a record as dmq consume --json prints it"),
            CommandOption(
                "repartition", .flag, summary: "with --from-json, choose partitions by key, not by line"),
            CommandOption(
                "keep-schema-ids", .flag,
                summary: "with --from-json, do not translate schema IDs to this cluster's"),
            CommandOption("whole-file", .flag, summary: "each file is one record, with all its bytes"),
            CommandOption(
                "raw", .flag,
                summary:
                    "keep carriage returns at line ends, byte order marks and UTF-16, as in files from "
                    + "Windows"
            ),
            CommandOption(
                "delimiter", short: "d", .text, default: "\\n", summary: "what ends a record"),
            CommandOption(
                "key-separator", short: "K", .text,
                summary: "a record is KEY, this, VALUE; without it in a record there is no key"),
            CommandOption("key", short: "k", .text, summary: "the key of every record"),
            CommandOption(
                "header", short: "H", .text, placeholder: "KEY=VALUE", repeats: true,
                summary: "a header of every record"),
            CommandOption(
                "partition", short: "p", .integer(0...Int(Int32.max)),
                summary: "write to this partition, whatever the key"),
            CommandOption(
                "rack", .text, placeholder: "RACK",
                summary: "write records without a key to the leaders in this rack, if it has any"),
            CommandOption("null", short: "Z", .flag, summary: "empty keys and values become null"),
            CommandOption(
                "timestamp", .time,
                summary: "the time of every record: \(MomentOption.help) [now]"),
            CommandOption(
                "repeat", .integer(1...Int.max), default: "1", summary: "write the files so many times"),
            CommandOption(
                "codec", short: "z", aliases: ["compression"],
                .choice(["none", "gzip", "snappy", "lz4", "zstd"]), default: "none",
                summary: "how batches are compressed"),
            CommandOption("level", .integer(-131_072...22), summary: "the codec's level"),
            CommandOption(
                "acks", .choice(["0", "1", "all"]), default: "all",
                summary: "replicas that acknowledge a record: none, the leader, all in-sync replicas"),
            CommandOption("batch", .byteCount, default: "64KiB", summary: "how large a batch may get"),
            CommandOption("linger", .duration, default: "5ms", summary: "how long a batch may wait for more"),
            CommandOption(
                "no-idempotence", .flag,
                summary: "no sequence numbers: records that may have been written are not sent again"),
            CommandOption("allow-duplicates", .flag, summary: "without idempotence, send such records again"),
            CommandOption("print", .flag, summary: "print the partition and offset of every record"),
            CommandOption("no-progress", .flag, summary: "show no progress on the terminal"),
        ] + schemaOptions, arguments: CommandArguments("TOPIC", count: 1...1, "the topic"),
        examples: [
            CommandExample("echo hello | dmq produce greetings", "one record"),
            CommandExample(
                "printf 'a:1\\nb:2\\n' | dmq produce pairs --key-separator :", "two records with keys"),
            CommandExample(
                "dmq produce events --file events.log -z zstd --batch 1MiB",
                "each line of a file, compressed"),
            CommandExample("dmq produce blobs --whole-file --file picture.png", "a file as one record"),
            CommandExample("dmq consume a --exit --json | dmq produce b --from-json", "copies a topic"),
            CommandExample("dmq produce orders --schema orders-value --file orders.jsonl", "encodes JSON"),
        ],
        notes: [
            "A line may have 64 MiB. With --from-json, --partition and --timestamp replace those of the "
                + "lines, --header adds one, and the first bad line ends the command. A new topic gets the "
                + "partitions and the retention of the export. Files are checked for partitions, schemas and "
                + "records that are too old for the topic first.",
            "With --schema, empty lines are skipped unless --null makes them tombstones, and the first line "
                + "that does not fit ends the command.",
        ])
}

/// What to write, and how.
struct ProduceOptions {
    let topic: String
    let files: [String]
    let isWholeFile: Bool
    let readsJSON: Bool
    /// Ignores the partitions in lines of JSON.
    let repartitions: Bool
    let keepsSchemaIDs: Bool
    /// Keeps bytes that only a text file from Windows has.
    let isRaw: Bool
    let delimiter: [UInt8]
    let keySeparator: [UInt8]?
    let key: [UInt8]?
    let headers: [RecordHeader]
    let partition: Int32?
    let emptyIsNull: Bool
    let timestamp: Timestamp?
    let repetitions: Int
    let prints: Bool
    let writesJSON: Bool
    let showsProgress: Bool
    var configuration: ProducerConfiguration
    let keySchema: SchemaChoice?
    let valueSchema: SchemaChoice?

    var readsLines: Bool { !isWholeFile && delimiter == [0x0A] }
    var hasJSONLines: Bool { readsJSON || (valueSchema != nil && readsLines && !isRaw) }
    var encodes: Bool { keySchema != nil || valueSchema != nil }
    /// Whether a line can be wrong, so that errors need its number.
    var parsesLines: Bool { readsJSON || encodes }

    init(_ command: ParsedCommand) throws(CommandLineError) {
        topic = command.arguments[0]
        files = command.texts("file")
        isWholeFile = command.flag("whole-file")
        try Self.checkImport(command)
        readsJSON = command.flag("from-json")
        repartitions = command.flag("repartition")
        keepsSchemaIDs = command.flag("keep-schema-ids")
        isRaw = command.flag("raw")
        delimiter = try EscapedText.option(command, "delimiter") ?? [0x0A]
        keySeparator = try EscapedText.option(command, "key-separator")
        key = command.textIfGiven("key").map { Array($0.utf8) }
        if let key = command.textIfGiven("key"), keySeparator != nil {
            throw .badValue(
                option: "--key", value: key, reason: "--key-separator is given as well")
        }
        headers = try command.texts("header").map { (text) throws(CommandLineError) in
            guard let sign = text.firstIndex(of: "=") else {
                throw .badValue(option: "--header", value: text, reason: "write KEY=VALUE")
            }
            return RecordHeader(String(text[..<sign]), Array(text[text.index(after: sign)...].utf8))
        }
        partition = command.integerIfGiven("partition").map { Int32($0) }
        emptyIsNull = command.flag("null")
        timestamp = MomentOption.timestamp(command, "timestamp")
        repetitions = command.integer("repeat")
        if repetitions > 1 && files.isEmpty {
            throw .badValue(
                option: "--repeat", value: "\(repetitions)",
                reason: "the standard input can be read once only: name a --file")
        }
        prints = command.flag("print") || command.flag("json")
        writesJSON = command.flag("json")
        showsProgress = !command.flag("no-progress")
        configuration = try Self.configuration(command)
        keySchema = try SchemaChoice(command, .key)
        valueSchema = try SchemaChoice(command, .value)
    }

    private static func checkImport(_ command: ParsedCommand) throws(CommandLineError) {
        if !command.flag("from-json") {
            for name in ["repartition", "keep-schema-ids"] where command.flag(name) {
                throw .missingOption("--from-json", expected: "with --\(name)")
            }
            return
        }
        for name in ["whole-file", "raw", "delimiter", "key-separator", "key", "null"] where command.has(name)
        {
            throw .badValue(
                option: "an option", value: "--\(name)", reason: "--from-json takes whole records from lines")
        }
    }

    private static func configuration(_ command: ParsedCommand) throws(CommandLineError)
        -> ProducerConfiguration
    {
        var configuration = ProducerConfiguration()
        let codecs: [String: CompressionCodec] = [
            "none": .none, "gzip": .gzip, "snappy": .snappy, "lz4": .lz4, "zstd": .zstd,
        ]
        configuration.codec = codecs[command.text("codec")] ?? .none
        configuration.compressionLevel = command.integerIfGiven("level")
        let acknowledgements: [String: Acknowledgement] = ["0": .none, "1": .leader, "all": .all]
        configuration.acknowledgement = acknowledgements[command.text("acks")] ?? .all
        configuration.batchByteCount = Int(min(command.byteCount("batch"), 1 << 30))
        configuration.lingerMilliseconds = command.duration("linger").wholeMilliseconds
        let timeout = command.duration("timeout").wholeMilliseconds
        // Records that wait behind others in the buffer need more time than a single response.
        configuration.deliveryMilliseconds = max(
            configuration.deliveryMilliseconds, timeout, configuration.lingerMilliseconds)
        configuration.topicMilliseconds = timeout
        if command.flag("no-idempotence") { configuration.isIdempotent = false }
        configuration.allowsDuplicates = command.flag("allow-duplicates")
        configuration.requestByteCount = max(64 << 20, configuration.batchByteCount)
        configuration.bufferByteCount = max(64 << 20, 2 * configuration.batchByteCount)
        return configuration
    }
}
