internal import AdminViews
import Base
internal import CommandLineKit
internal import CommandSupport
@_spi(Commands) import DMQClient
internal import KafkaProtocol

/// `dmq client`: shows which clients cause the load of the cluster.
enum ClientCommand {
    private enum Action: String, CommandAction { case list }

    static let command = Subcommand(description: description) { (action: Action, command) in
        switch action {
        case .list:
            let milliseconds = try ClientSurvey.milliseconds(of: command)
            return try await ClientOptions.withOutput(command) { client, output in
                let listing = ClientListing(
                    try await survey(client, milliseconds: milliseconds), query(command))
                if command.flag("json") {
                    try output.json { listing.write(&$0) }
                } else {
                    try output.write(Array(ClientReport(listing).text.utf8))
                }
                return listing.survey.isComplete
            }
        }
    }

    private static let description = CommandDescription(
        name: "client", summary: "Shows the clients of the cluster, and the load that they cause.",
        options: ClientOptions.all + [ClientOptions.json],
        subcommands: [
            CommandDescription(
                name: "list",
                summary: "Lists the connections to all brokers, and names the settings that cost the most.",
                options: [
                    ClientSurvey.intervalOption,
                    CommandOption(
                        "since-start", .flag, summary: "show sums since each broker's start instead"),
                ] + queryOptions(limit: ClientListing.Query.defaultLimit),
                examples: [
                    CommandExample(
                        "dmq client list --by user --sort bytes", "the users that move the most data"),
                    CommandExample("dmq client list --topic orders --by all", "the clients of a topic"),
                ],
                notes: [
                    "If the clients of a broker are missing, the broker is named, and the exit status is 1."
                ])
        ])

    static func queryOptions(limit: Int) -> [CommandOption] {
        let usual = ClientListing.Query()
        return [
            CommandOption(
                "by", .choice(ClientListing.Grouping.allCases.map(\.rawValue)), placeholder: "NAME",
                default: usual.grouping.rawValue,
                summary: "one row for each client ID (client), user, address, or all three (all)"),
            CommandOption(
                "sort", .choice(ClientListing.Order.allCases.map(\.rawValue)), placeholder: "FIGURE",
                default: usual.order.rawValue,
                summary: "one of " + ClientListing.Order.allCases.map(\.rawValue).joined(separator: ", ")),
            CommandOption(
                "limit", .integer(0...ClientListing.Query.maximumLimit), default: "\(limit)",
                summary: "the most rows to list"),
            CommandOption("client", .text, placeholder: "ID", summary: "only this client ID"),
            CommandOption("user", .text, placeholder: "USER", summary: "only this user"),
            CommandOption("address", .text, placeholder: "IP", summary: "only from this address"),
            CommandOption(
                "topic", short: "t", .text, placeholder: "TOPIC",
                summary: "only clients that have written or read this topic"),
        ]
    }

    static func query(_ command: ParsedCommand) -> ClientListing.Query {
        ClientListing.Query(limit: command.integer("limit"), text: command.textIfGiven)
    }

    static func survey(_ client: Client, milliseconds: Int64) async throws -> ClientSurvey {
        try await ClientSurvey.measure(client, milliseconds: milliseconds) {
            await Admin(client).describeClients(atBrokers: $0)
        }
    }
}
