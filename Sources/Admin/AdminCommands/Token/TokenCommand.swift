import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import Security
internal import TextFormats

/// `dmq token`: delegation tokens, with which programs log in on behalf of a user.
enum TokenCommand {
    private enum Action: String, CommandAction {
        case list, create, renew, expire
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        try await ClientOptions.withOutput(command) { client, output in
            let admin = Admin(client, command)
            switch action {
            case .create: try await create(command, admin, output)
            case .renew: try await move(renews: true, command, admin, output)
            case .expire:
                return try await Confirmation.run(.named, command, output) {
                    try await move(renews: false, $0, Admin(client, $0), $1)
                    return true
                }
            case .list: try await list(command, admin, output)
            }
            return true
        }
    }

    private static let id = CommandArguments("ID", count: 1...1, "the ID of the token, see dmq token list")

    private static let description = CommandDescription(
        name: "token", summary: "Shows and changes delegation tokens, with which programs log in for a user.",
        options: ClientOptions.all + [ClientOptions.json],
        subcommands: [
            CommandDescription(
                name: "list", summary: "Lists tokens, without their secrets.",
                arguments: CommandArguments("OWNER", count: 0...1, "name of a user; none for all")),
            CommandDescription(
                name: "create", summary: "Creates a token and prints its secret.",
                options: [
                    CommandOption(
                        "owner", .text, placeholder: "USER", summary: "the user that programs log in as [you]"
                    ),
                    CommandOption(
                        "renewer", .text, placeholder: "USER", repeats: true,
                        summary: "a user that may renew and expire it, besides the owner"),
                    CommandOption(
                        "lifetime", .duration, summary: "how long it can be renewed [as the cluster allows]"),
                ],
                examples: [
                    CommandExample("dmq token create --lifetime 12h", "for a job that runs this night")
                ]),
            CommandDescription(
                name: "renew", summary: "Lets a token last longer.",
                options: [
                    CommandOption("for", .duration, summary: "from now on [as the cluster allows]")
                ], arguments: id),
            CommandDescription(
                name: "expire", summary: "Ends a token. Connections that use it end with it.",
                options: [
                    CommandOption("for", .duration, summary: "how long it remains valid [not at all]"),
                    DryRun.option, Confirmation.option,
                ],
                arguments: id),
        ])

    private static func milliseconds(_ command: ParsedCommand, _ option: String) -> Int64? {
        command.has(option) ? command.duration(option).wholeMilliseconds : nil
    }

    private static func time(_ milliseconds: Int64) -> String {
        CalendarTime.text(ofMilliseconds: milliseconds) ?? "\(milliseconds)"
    }

    private static func create(_ command: ParsedCommand, _ admin: Admin, _ output: Output) async throws {
        let token = try await admin.createDelegationToken(
            owner: command.textIfGiven("owner").map { Principal(user: $0) },
            renewers: command.texts("renewer").map { Principal(user: $0) },
            milliseconds: milliseconds(command, "lifetime"))
        let secret = Base64.text(token.code)
        if command.flag("json") {
            return try output.json { json in
                json.field("id", token.id)
                json.field("secret", secret)
                json.field("owner", "\(token.owner)")
                json.field("expires", time(token.expiresAt))
                json.field("lastsUntil", time(token.lastsUntil))
            }
        }
        try output.line("token \(token.id) of \(token.owner), valid until \(time(token.expiresAt))")
        try output.line("")
        try output.line("sasl.mechanism=SCRAM-SHA-256")
        try output.line(
            "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required"
                + " username=\"\(token.id)\" password=\"\(secret)\" tokenauth=\"true\";")
    }

    private static func move(renews: Bool, _ command: ParsedCommand, _ admin: Admin, _ output: Output)
        async throws
    {
        let id = command.arguments.first ?? ""
        guard let token = try await admin.delegationTokens().first(where: { $0.id == id }) else {
            throw CommandFailure("there is no token \(id); dmq token list shows those that you may see")
        }
        if !renews, command.isDryRun {
            return try output.line("token \(id) of \(token.owner) would be expired")
        }
        let span = milliseconds(command, "for")
        let end =
            renews
            ? try await admin.renewDelegationToken(token, milliseconds: span)
            : try await admin.expireDelegationToken(token, milliseconds: span)
        try output.line("token \(id) ends at \(time(end))")
    }

    private static func list(_ command: ParsedCommand, _ admin: Admin, _ output: Output) async throws {
        let owners = command.arguments.first.map { [Principal(user: $0)] }
        try output.list(
            try await admin.delegationTokens(of: owners), asJSON: command.flag("json"),
            [
                .text("token", "id") { $0.id }, .text("owner", "owner") { "\($0.owner)" },
                .text("renewers", "renewers") { $0.renewers.map { "\($0)" }.joined(separator: ",") },
                .text("expires", "expires") { time($0.expiresAt) },
                .text("lasts until", "lastsUntil") { time($0.lastsUntil) },
            ])
    }
}
