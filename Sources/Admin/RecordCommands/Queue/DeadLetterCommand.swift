import Base
internal import ClusterTools
package import CommandLineKit
package import CommandSupport
@_spi(Commands) package import DMQClient
internal import RecordForm
import RecordFormat
internal import SchemaFormat
internal import TextFormats

/// `dead-letters` and `redrive` of `dmq queue` and `dmq group`.
package struct DeadLetterCommand {
    private static let groupArgument = CommandArguments("GROUP", count: 1...1, "ID of a share group")
    private static let count = CommandOption(
        "count", short: "n", .integer(1...Int.max), summary: "at most this number of dead letters")

    package static let showDescription = CommandDescription(
        name: "dead-letters", summary: "Shows the records that a share group has given up, and why.",
        options: [
            count, CommandOption("all", .flag, summary: "also those that were sent back"),
            CommandOption("decode", .flag, summary: "show keys and values that have a schema ID as JSON"),
        ],
        arguments: groupArgument,
        examples: [CommandExample("dmq queue dead-letters workers --json", "with whole values and headers")])

    package static let redriveDescription = CommandDescription(
        name: "redrive", summary: "Sends the dead letters of a share group back to their partitions.",
        options: [
            count,
            CommandOption(
                "only", .text, placeholder: "TOPIC-PARTITION:OFFSET",
                summary: "only the letter of this record, which stays in the list"),
            DryRun.option,
        ], arguments: groupArgument,
        examples: [CommandExample("dmq queue redrive workers -n 1", "tries one of them again")],
        notes: [
            "They become new records, which all readers of the topic get. The share group GROUP.redrive "
                + "stores which were sent. After an interrupted run some may be sent twice."
        ])

    /// Of a key or value in the table.
    private static let shownByteCount = 60
    /// A longer list is printed as several tables.
    private static let tableRowCount = 10_000

    let command: ParsedCommand
    let client: Client
    let output: Output

    package init(command: ParsedCommand, client: Client, output: Output) {
        self.command = command
        self.client = client
        self.output = output
    }

    private var group: String { command.arguments[0] }

    private func makeReader(includesSent: Bool) async throws -> DeadLetterReader {
        try await DeadLetterReader(
            group: group, includesSent: includesSent, limit: command.integerIfGiven("count") ?? .max, client)
    }

    // MARK: dead-letters

    package func show() async throws -> Bool {
        let reader = try await makeReader(includesSent: command.flag("all"))
        var originals = OriginalRecords(client)
        let schemas = SchemaDecoding(client, decodes: command.flag("decode"))
        var rows: [[String]] = []
        while let entries = try await reader.next() {
            for entry in entries {
                let content = try await originals.content(of: entry.letter)
                var decoded: [DecodedPart] = []
                if var record = content, command.flag("json") || command.flag("decode") {
                    record.offset = entry.letter.offset
                    decoded = await schemas.describe(record, in: entry.letter.partition)
                }
                if command.flag("json") {
                    try writeJSON(entry, content, decoded)
                } else {
                    rows.append(Self.row(entry, content, decoded))
                }
            }
            if rows.count >= Self.tableRowCount { try writeTable(exchange(&rows, with: [])) }
        }
        if !rows.isEmpty { try writeTable(rows) }
        return !schemas.hasFailed
    }

    private static func row(_ entry: DeadLetterReader.Entry, _ content: Record?, _ decoded: [DecodedPart])
        -> [String]
    {
        func text(_ part: RecordPart, _ bytes: [UInt8]?) -> String {
            guard let bytes else { return content == nil ? "(deleted)" : "-" }
            return ReadableBytes.text(decoded.first { $0.part == part }?.text ?? bytes, limit: shownByteCount)
        }
        let letter = entry.letter
        let time = CalendarTime.text(ofMilliseconds: entry.time.rawValue) ?? "-"
        let attempts = letter.deliveryCount.map { "\($0)" } ?? "-"
        return [
            time, "\(letter.partition)", "\(letter.offset)", attempts, letter.reason ?? "-",
            text(.key, content?.key), text(.value, content?.value),
        ]
    }

    private func writeTable(_ rows: [[String]]) throws {
        var table = TextTable(columns: [
            ("time", .left), ("partition", .left), ("offset", .right), ("attempts", .right),
            ("reason", .left),
            ("key", .left), ("value", .left),
        ])
        for row in rows { table.append(row) }
        try output.write(Array(table.shown.utf8))
    }

    private func writeJSON(_ entry: DeadLetterReader.Entry, _ content: Record?, _ decoded: [DecodedPart])
        throws
    {
        try output.json { json in
            json.field("topic", entry.letter.partition.topic)
            json.field("partition", entry.letter.partition.partition)
            json.field("offset", entry.letter.offset.rawValue)
            json.field("timestamp", entry.time.rawValue)
            json.field("deliveryCount", entry.letter.deliveryCount)
            json.field("reason", entry.letter.reason)
            if let content { RecordWriter.commandLine.write(content, decoded, to: &json) }
        }
    }

    // MARK: redrive

    /// - Returns: whether no letter was skipped.
    package func redrive() async throws -> Bool {
        let only = command.textIfGiven("only")
        let savesProgress = !command.isDryRun && only == nil
        let reader = try await makeReader(includesSent: only != nil)
        let partitions = Set(try await Admin(client).shareGroupOffsets(of: group).keys)
        if partitions.isEmpty { throw CommandFailure("there is no share group \(group) that reads a topic") }
        // A missing permission shows before anything is sent.
        if savesProgress { try await reader.saveProgress() }
        let sender = try LetterSender(client)
        var originals = OriginalRecords(client)
        var (letterCount, skippedCount) = (0, 0)
        func skip(_ letter: DeadLetter, _ obstacle: Redrive.Obstacle) {
            Terminal.complain(obstacle.text(letter))
            skippedCount += 1
        }
        while let entries = try await reader.next() {
            for (letter, _) in entries {
                if let only, letterCount > 0 || only != "\(letter.partition):\(letter.offset)" { continue }
                letterCount += 1
                let isRead = partitions.contains(letter.partition)
                guard isRead, let record = try await originals.content(of: letter) else {
                    skip(letter, isRead ? .gone : .foreign)
                    continue
                }
                if !command.isDryRun { try await sender.send(record, for: letter) }
            }
            for letter in try await sender.finish() { skip(letter, .refused) }
            if savesProgress { try await reader.saveProgress() }
        }
        if let only, letterCount == 0 { throw CommandFailure("\(group) has no dead letter of \(only)") }
        try report(sentCount: letterCount - skippedCount, skippedCount: skippedCount)
        return skippedCount == 0
    }

    private func report(sentCount: Int, skippedCount: Int) throws {
        guard command.flag("json") else {
            return try output.line("\(counted(sentCount, "dead letter")) \(command.outcome("sent back"))")
        }
        try output.json { json in
            json.field("group", group)
            json.field("sent", sentCount)
            json.field("skipped", skippedCount)
            json.field("executed", !command.isDryRun)
        }
    }
}
