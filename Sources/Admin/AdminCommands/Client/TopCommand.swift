internal import AdminViews
import Base
internal import CommandLineKit
internal import CommandSupport
@_spi(Commands) import DMQClient
internal import KafkaProtocol
import SystemIO

/// `dmq top`: the listing of `dmq client list`, again and again.
struct TopCommand {
    static let command = Subcommand(description: description) { command in
        let top = try TopCommand(command)
        return try await ClientOptions.withOutput(command) { try await top.run($0, $1) }
    }

    private static let description = CommandDescription(
        name: "top", summary: "Shows the clients that cause the most load, until Ctrl-C.",
        options: ClientOptions.all + [
            ClientOptions.json,
            CommandOption("interval", .duration, default: "2s", summary: "the time between updates"),
            CommandOption("count", short: "n", .integer(1...Int.max), summary: "end after so many updates"),
        ] + ClientCommand.queryOptions(limit: 50),
        examples: [CommandExample("dmq top --sort batches", "the producers with the most batches first")],
        notes: ["On a terminal each update replaces the last one. Elsewhere they follow each other."])

    private let command: ParsedCommand
    private let milliseconds: Int64

    /// A listing is work for each broker.
    private static let leastMilliseconds: Int64 = 100

    private init(_ command: ParsedCommand) throws(CommandLineError) {
        self.command = command
        milliseconds = command.duration("interval").wholeMilliseconds
        if milliseconds < Self.leastMilliseconds {
            throw .badValue(
                option: "--interval", value: command.text("interval"),
                reason: "use at least \(Self.leastMilliseconds)ms")
        }
    }

    /// - Returns: whether the last update has counted all brokers.
    private func run(_ client: Client, _ output: Output) async throws -> Bool {
        let admin = Admin(client)
        var survey = try await ClientCommand.survey(client, milliseconds: milliseconds)
        var brokers = survey.brokers.map { ClientSurvey.Broker(id: $0.id, rack: $0.rack, isFenced: false) }
        try show(survey, output)
        for _ in 1..<(command.integerIfGiven("count") ?? .max) {
            try await client.pause(milliseconds: milliseconds)
            // The display goes on during an outage, and names the brokers that do not answer.
            brokers = (try? await ClientSurvey.registeredBrokers(admin)) ?? brokers
            survey = survey.continued(with: brokers)
            try await survey.read { await admin.describeClients(atBrokers: $0) }
            try show(survey, output)
        }
        return survey.isComplete
    }

    private func show(_ survey: ClientSurvey, _ output: Output) throws {
        let listing = ClientListing(survey, ClientCommand.query(command))
        if command.flag("json") {
            try output.json { listing.write(&$0) }
        } else {
            let report = ClientReport(listing)
            let text = StandardStream.output.isTerminal ? Self.screen(report.screenLines) : report.text + "\n"
            try output.write(Array(text.utf8))
        }
        try output.flush()
    }

    /// The terminal cuts what does not fit: wrapping is off, and "next line" never scrolls. Each screen
    /// leaves the terminal in its usual state, so Ctrl-C needs no handler.
    private static func screen(_ lines: [String]) -> String {
        let (home, wrapOff, wrapOn) = ("\u{1B}[H", "\u{1B}[?7l", "\u{1B}[?7h")
        let (eraseLine, nextLine, eraseRest) = ("\u{1B}[2K", "\u{1B}[E", "\u{1B}[J")
        return home + wrapOff + lines.map { eraseLine + $0 + nextLine }.joined() + eraseRest + wrapOn
    }
}
