import Base
internal import ClusterTools
internal import CommandLineKit
package import CommandSupport
import DMQClient
import RecordFormat

/// `dmq consume`: prints records.
package enum ConsumeCommand {
    package static let command = Subcommand(description: description) { command in
        let options = try ConsumeOptions(command)
        let cluster = try ClientOptions.cluster(command, rack: command.textIfGiven("rack"))
        return try await ClientOptions.withClient(command, of: cluster) { client in
            let printer = RecordPrinter(options, client)
            var isComplete = true
            if let group = options.shareGroup {
                try await ShareConsumeRun(group: group, options: options, client: client, printer: printer)
                    .run()
            } else if options.group == nil {
                isComplete = try await ConsumeRun(options, client, printer).run()
            } else {
                isComplete = try await GroupConsumeRun(options, client, printer).run()
            }
            return isComplete && !printer.hasUndecoded ? 0 : 1
        }
    }

    private static let description = CommandDescription(
        name: "consume", summary: "Prints records of topics.",
        options: ClientOptions.all + [
            ClientOptions.json,
            CommandOption(
                "partition", short: "p", .integer(0...Int(Int32.max)), repeats: true,
                summary: "only this partition"),
            CommandOption(
                "from", short: "o", aliases: ["offset"], .text, placeholder: "beginning|end|OFFSET",
                default: "beginning", summary: "where to begin; a negative offset counts from the end"),
            CommandOption("from-beginning", .flag, summary: "begin with the first record, the default"),
            CommandOption(
                "from-time", .time,
                summary: "begin with the first record since this time: \(MomentOption.help)"),
            CommandOption(
                "last", .integer(1...Int.max), placeholder: "NUMBER",
                summary: "begin this number of records before the end of each partition"),
            CommandOption(
                "count", short: "n", aliases: ["max-messages", "num"], .integer(1...Int.max),
                summary: "exit after this number of records"),
            CommandOption(
                "exit", short: "e", .flag, summary: "exit after all records that exist at the start"),
            CommandOption(
                "group", short: "g", .text, placeholder: "GROUP",
                summary: "share the partitions with other members of a consumer group, continue after the "
                    + "offsets that it has committed, and commit what is printed"),
            CommandOption(
                "share", .text, placeholder: "GROUP",
                summary: "take records from the queue of a share group, and accept what is printed"),
            CommandOption(
                "format", short: "f", .text, default: "%v\\n",
                summary: "how to print a record: \(RecordFormatter.help)"),
            CommandOption(
                "committed", aliases: ["read-committed"], .flag,
                summary: "skip records of open and aborted transactions, the default"),
            CommandOption("uncommitted", .flag, summary: "also print records of such transactions"),
            CommandOption(
                "rack", .text, placeholder: "RACK",
                summary: "read from the replicas in this rack, if it has any [client.rack]"),
            CommandOption("decode", .flag, summary: "print keys and values that have a schema ID as JSON"),
            CommandOption("no-checksums", .flag, summary: "do not verify the checksums of batches"),
        ],
        arguments: CommandArguments(
            "TOPIC", count: 1...1000, "topics, or patterns with * and ? such as 'events-*'"),
        examples: [
            CommandExample("dmq consume events --exit", "prints all values, one per line"),
            CommandExample("dmq consume events --from end", "waits for new records"),
            CommandExample("dmq consume 'events-*' --from-time 5m", "several topics, the last five minutes"),
            CommandExample("dmq consume events --last 10 -e -f '%t/%p@%o %D %k=%v\\n'", "the last ten"),
            CommandExample("dmq consume events --group readers", "as a member of a consumer group"),
            CommandExample("dmq consume jobs --share workers -n 1", "takes one record from a queue"),
            CommandExample("dmq consume events -e --json", "one JSON object per record"),
            CommandExample("dmq consume orders --decode", "Avro, Protobuf and JSON Schema as JSON"),
        ],
        notes: [
            "With --exit, partitions that are not available are listed on the standard error after the "
                + "records of the others, and the exit status is 1.",
            "With --decode, what cannot be decoded is printed as it is and named on the standard error. The "
                + "command goes on, and its exit status is 1.",
            "On a terminal, control characters and binary data are escaped, and 4 or 8 binary bytes are "
                + "shown as a number. Pipes and files get the bytes.",
            "With --group, --from is for partitions without a committed offset. If records after that offset "
                + "were deleted, the command names them and continues at the earliest record.",
            "With --share, the queue must exist or have its own share.auto.offset.reset, "
                + "and --exit waits until all records are finished or delayed.",
        ])
}

/// The options of `dmq consume`.
struct ConsumeOptions {
    let topics: TopicChoice
    let partitions: [Int32]
    let start: StartPosition
    let count: Int
    let exits: Bool
    let group: String?
    let shareGroup: String?
    let writesJSON: Bool
    let decodes: Bool
    let formatter: RecordFormatter
    let configuration: ConsumerConfiguration
    let timeoutMilliseconds: Int64

    init(_ command: ParsedCommand) throws(CommandLineError) {
        topics = TopicChoice(command.arguments)
        partitions = command.texts("partition").compactMap { Int32($0) }
        start = try Self.start(command)
        count = command.integerIfGiven("count") ?? .max
        exits = command.flag("exit")
        group = command.textIfGiven("group")
        if let group, group.isEmpty {
            throw .badValue(option: "--group", value: group, reason: "a group needs a name")
        }
        if let group, !partitions.isEmpty {
            throw .badValue(
                option: "--group", value: group,
                reason: "the group chooses the partitions; leave out --partition")
        }
        shareGroup = try Self.shareGroup(command)
        writesJSON = command.flag("json")
        decodes = command.flag("decode")
        formatter = try RecordFormatter(command.text("format"))
        timeoutMilliseconds = command.duration("timeout").wholeMilliseconds
        var configuration = ConsumerConfiguration()
        if command.flag("uncommitted") {
            if command.flag("committed") {
                throw .badValue(option: "--uncommitted", value: "true", reason: "--committed contradicts it")
            }
            configuration.isolation = .readUncommitted
        }
        configuration.checksChecksums = !command.flag("no-checksums")
        // Retention may have deleted the records after a committed offset.
        if group != nil { configuration.resetPosition = .earliest }
        configuration.recordsSkipped = { [host = CommandHost.current] partition, offsets in
            // The client's thread does not know where the command's messages go.
            CommandHost.$current.withValue(host) {
                Terminal.complain(
                    "warning: \(partition): offsets \(offsets.lowerBound) to \(offsets.upperBound - 1) were "
                        + "deleted before the group read them")
            }
        }
        self.configuration = configuration
    }

    private static func shareGroup(_ command: ParsedCommand) throws(CommandLineError) -> String? {
        guard let group = command.textIfGiven("share") else { return nil }
        if group.isEmpty { throw .badValue(option: "--share", value: group, reason: "a group needs a name") }
        let others = [
            "group", "partition", "from", "from-beginning", "from-time", "last", "committed", "uncommitted",
        ]
        guard let other = others.first(where: command.has) else { return group }
        throw .badValue(
            option: "--share", value: group,
            reason: "the group decides what is read; leave out --\(other), and see dmq config list --group")
    }

    private static func start(_ command: ParsedCommand) throws(CommandLineError) -> StartPosition {
        let given = ["from", "from-beginning", "from-time", "last"].filter { command.has($0) }
        if given.count > 1 {
            throw .badValue(
                option: "--\(given[1])", value: command.text(given[1]),
                reason: "--\(given[0]) already tells where to begin")
        }
        if let count = command.integerIfGiven("last") { return .last(Int64(count)) }
        if let time = MomentOption.start(command, "from-time") { return .timestamp(time) }
        switch command.text("from") {
        case "beginning", "earliest", "start", "oldest": return .earliest
        case "end", "latest", "newest": return .latest
        case let text:
            guard let number = Int64(text) else {
                // rpk writes times as @TIME, and ranges as FIRST:END.
                let more =
                    text.contains { "@:".contains($0) } ? "; see also --from-time, --exit and --count" : ""
                throw .badValue(
                    option: "--from", value: text, reason: "use beginning, end or an offset" + more)
            }
            return number < 0 ? .last(number == .min ? .max : -number) : .offset(Offset(number))
        }
    }
}
