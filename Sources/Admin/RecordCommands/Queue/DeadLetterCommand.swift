internal import AdminViews
import Base
internal import ClusterTools
package import CommandLineKit
package import CommandSupport
@_spi(Commands) package import DMQClient
internal import KafkaProtocol
internal import RecordForm
import RecordFormat
internal import SchemaFormat
internal import TextFormats

/// `dead-letters`, `redrive` and `discard` of `dmq queue`. `dmq group` has the first two as well.
package struct DeadLetterCommand {
    private static let groupArgument = CommandArguments("GROUP", count: 1...1, "ID of a share group")
    private static let count = CommandOption(
        "count", short: "n", .integer(1...Int.max), summary: "at most this number of dead letters")
    private static let only = CommandOption(
        "only", .text, placeholder: "TOPIC-PARTITION:OFFSET", summary: "only the letter of this record")

    package static let showDescription = CommandDescription(
        name: "dead-letters", summary: "Shows the records that a share group has given up, and why.",
        options: [
            count, only, CommandOption("all", .flag, summary: "also those that were sent back or discarded"),
            CommandOption("decode", .flag, summary: "show keys and values that have a schema ID as JSON"),
        ],
        arguments: groupArgument,
        examples: [
            CommandExample("dmq queue dead-letters workers --json", "with whole values and headers"),
            CommandExample("dmq queue dead-letters workers --only jobs-0:17", "one, with its error output"),
        ])

    package static let redriveDescription = CommandDescription(
        name: "redrive", summary: "Sends the dead letters of a share group back to their partitions.",
        options: [
            count, only,
            CommandOption(
                "again", .flag, summary: "with --only, also if it was sent back or discarded before"),
            DryRun.option,
        ], arguments: groupArgument,
        examples: [CommandExample("dmq queue redrive workers -n 1", "tries one of them again")],
        notes: [
            "They become new records, which all readers of the topic get. The share group GROUP.redrive "
                + "stores which were sent. If a run is killed, the next may send some again."
        ])

    package static let discardDescription = CommandDescription(
        name: "discard", summary: "Takes dead letters off the list without sending them back.",
        options: [count, only, DryRun.option], arguments: groupArgument,
        examples: [
            CommandExample("dmq queue discard workers --only jobs-0:17", "a job that will never work")
        ],
        notes: [
            "The dead-letter topic keeps them for its retention. Until then dead-letters --all shows them, "
                + "and redrive --only with --again sends one back."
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

    private var only: String? { command.textIfGiven("only") }
    private var limit: Int { command.integerIfGiven("count") ?? .max }

    private func makeReader(includesSettled: Bool, settles: Bool) async throws -> DeadLetterReader {
        var choice = DeadLetterReader.Choice(includesSettled: includesSettled, only: only)
        if settles, only != nil { choice.isSingle = true } else { choice.limit = limit }
        return try await DeadLetterReader(group: group, choice, client)
    }

    // MARK: dead-letters

    package func show() async throws -> Bool {
        let reader = try await makeReader(includesSettled: command.flag("all"), settles: false)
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
                    if only != nil { try writeWhole(exchange(&rows, with: []), entry.letter) }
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
        let lastLine = errorLines(of: letter).last { !$0.allSatisfy(\.isWhitespace) } ?? ""
        let shownLine =
            String(lastLine.prefix(shownByteCount)) + (lastLine.count > shownByteCount ? "..." : "")
        let time = CalendarTime.text(ofMilliseconds: entry.time.rawValue) ?? "-"
        let attempts = letter.deliveryCount.map { "\($0)" } ?? "-"
        return [
            time, "\(letter.partition)", "\(letter.offset)", attempts,
            letter.report?.cause ?? letter.reason ?? "-", text(.key, content?.key),
            text(.value, content?.value), shownLine,
        ]
    }

    private static func errorLines(of letter: DeadLetter) -> [String] {
        let text = String(decoding: letter.report?.errorOutput ?? [], as: UTF8.self)
        return text.split(whereSeparator: \.isNewline).map { String($0).replacing("\t", with: "    ") }
    }

    private func writeWhole(_ rows: [[String]], _ letter: DeadLetter) throws {
        try writeTable(rows)
        for line in Self.errorLines(of: letter) { try output.line("    " + line) }
    }

    private func writeTable(_ rows: [[String]]) throws {
        var table = TextTable(columns: [
            ("time", .left), ("partition", .left), ("offset", .right), ("attempts", .right),
            ("reason", .left),
            ("key", .left), ("value", .left), ("error output", .left),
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
            json.failureFields(entry.letter.report)
            if let content { RecordWriter.commandLine.write(content, decoded, to: &json) }
        }
    }

    // MARK: redrive and discard

    /// - Returns: whether no letter was skipped.
    package func redrive() async throws -> Bool {
        if command.flag("again"), only == nil {
            throw CommandLineError.missingOption("with --again, --only", expected: "TOPIC-PARTITION:OFFSET")
        }
        let reader = try await makeReader(includesSettled: command.flag("again"), settles: true)
        let partitions = Set(try await Admin(client).shareGroupOffsets(of: group).keys)
        if partitions.isEmpty { throw CommandFailure("there is no share group \(group) that reads a topic") }
        let sender = try LetterSender(client)
        var originals = OriginalRecords(client)
        var skippedCount = 0
        let stop = try StopRequest {}
        defer { stop.end() }
        func skip(_ letter: DeadLetter, _ obstacle: Redrive.Obstacle) {
            Terminal.complain(obstacle.text(letter))
            skippedCount += 1
        }
        func send(_ entries: [DeadLetterReader.Entry]) async throws {
            for entry in entries {
                if let signal = stop.signal { throw CommandFailure("the redrive was stopped by \(signal)") }
                try await reader.keepTurn()
                let isRead = partitions.contains(entry.letter.partition)
                guard isRead, let record = try await originals.content(of: entry.letter) else {
                    skip(entry.letter, isRead ? .gone : .foreign)
                    continue
                }
                if !command.isDryRun { try await sender.send(record, for: entry) }
            }
            for letter in try await sender.finish() { skip(letter, .refused) }
        }
        var sentCount = 0
        _ = try await settleAll(reader) { entries in
            let skippedBefore = skippedCount
            do { try await send(entries) } catch {
                let written = await sender.abort()
                reader.settle(written)
                let sent =
                    "\(counted(sentCount + written.count, "dead letter")) \(command.outcome("sent back"))"
                Terminal.complain("\(sent); another redrive goes on with the rest")
                throw error
            }
            sentCount += entries.count - (skippedCount - skippedBefore)
            // Among many, a skipped letter would be in the way of each later run.
            return only == nil || skippedCount == 0
        }
        if only != nil, !reader.storesSingleLetters {
            Terminal.complain("Kafka keeps this letter open for the next redrive")
        }
        try report("sent back", [("sent", sentCount), ("skipped", skippedCount)])
        return skippedCount == 0
    }

    package func discard() async throws -> Bool {
        let reader = try await makeReader(includesSettled: false, settles: true)
        let count = try await settleAll(reader) { _ in
            if only == nil || reader.storesSingleLetters { return true }
            throw CommandFailure("Kafka cannot discard single letters; leave out --only")
        }
        try report("discarded", [("discarded", count)])
        return true
    }

    /// - Parameter handle: gets the letters of each fetch, and returns whether they are settled.
    /// - Returns: the number of letters.
    private func settleAll(
        _ reader: DeadLetterReader, _ handle: ([DeadLetterReader.Entry]) async throws -> Bool
    ) async throws -> Int {
        var count = 0
        func handleAll() async throws {
            while let entries = try await reader.next() {
                count += entries.count
                let isSettled = try await handle(entries)
                if isSettled, !command.isDryRun { try await reader.settleReturned() }
                try await reader.keepTurn()
            }
        }
        if command.isDryRun { try await handleAll() } else { try await reader.withTurn(handleAll) }
        if let only, count == 0 {
            throw CommandFailure(
                "\(group) has no dead letter of \(only); dmq queue dead-letters --all also shows those that "
                    + "were sent back or discarded, and redrive --again sends one of them")
        }
        return count
    }

    /// - Parameter counts: the first is the number of letters with this outcome.
    private func report(_ outcome: String, _ counts: [(name: String, count: Int)]) throws {
        guard command.flag("json") else {
            return try output.line("\(counted(counts[0].count, "dead letter")) \(command.outcome(outcome))")
        }
        try output.json { json in
            json.field("group", group)
            for (name, count) in counts { json.field(name, count) }
            json.field("executed", !command.isDryRun)
        }
    }
}
