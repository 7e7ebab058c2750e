import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import KafkaProtocol
import Security

/// `dmq user`: shows and changes the users that log in with SCRAM.
enum UserCommand {
    private enum Action: String, CommandAction {
        case list, add, remove
        case setPassword = "set-password"
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        let name = command.arguments.first ?? ""
        return try await ClientOptions.withClient(command) { client in
            let admin = Admin(client, command)
            let output = Output()
            switch action {
            case .add:
                try await checkAbsence(of: name, admin)
                try await set(mechanisms(command), name, command, client)
                try output.line("user \(name) added")
            case .setPassword:
                let known = try await user(name, admin).credentials.keys
                try await set(known.sorted { $0.rawValue < $1.rawValue }, name, command, client)
                try output.line("password of user \(name) changed")
            case .remove:
                let found = try await user(name, admin)
                if !command.isDryRun {
                    let effect = "this removes user \(name) and its delegation tokens"
                    try Confirmation.require(.named, command, effect: [effect])
                    // The time-out begins after the answer.
                    try await remove(found, Admin(client, command))
                }
                try output.line("user \(name) \(command.outcome("removed"))")
            case .list: try await list(admin, output, asJSON: command.flag("json"))
            }
            try output.flush()
            return 0
        }
    }

    private static let iterations = CommandOption(
        "iterations", .integer(ScramMechanism.iterations), default: "\(ScramMechanism.standardIterations)",
        summary: "rounds of hashing; more make stolen hashes safer and logins slower")
    private static let name = CommandArguments("NAME", count: 1...1, "the name of the user")

    private static let description = CommandDescription(
        name: "user", summary: "Shows and changes the users that log in with SCRAM.",
        options: ClientOptions.all + [ClientOptions.json],
        subcommands: [
            CommandDescription(name: "list", summary: "Lists users with their mechanisms."),
            CommandDescription(
                name: "add", summary: "Adds a user.",
                options: [
                    PasswordInput.option,
                    CommandOption(
                        "mechanism", .choice(ScramMechanism.allCases.map(\.name)), repeats: true,
                        summary: "how the user can log in [both]"), iterations,
                ], arguments: name,
                examples: [
                    CommandExample("dmq user add alice", "asks for the password"),
                    CommandExample("dmq user add alice --password-file alice.txt", "reads it from a file"),
                ]),
            CommandDescription(
                name: "set-password", summary: "Changes the password of a user. Open connections stay.",
                options: [PasswordInput.option, iterations], arguments: name),
            CommandDescription(
                name: "remove",
                summary: "Removes a user and its delegation tokens, and ends its connections.",
                options: [DryRun.option, Confirmation.option], arguments: name),
        ])

    private static func mechanisms(_ command: ParsedCommand) -> [ScramMechanism] {
        let named = command.texts("mechanism").compactMap { ScramMechanism(name: $0) }
        return ScramMechanism.allCases.filter { named.isEmpty || named.contains($0) }
    }

    private static func checkAbsence(of name: String, _ admin: Admin) async throws {
        if try await !admin.describeUsers([name]).isEmpty {
            throw CommandFailure("user \(name) exists; dmq user set-password \(name) changes the password")
        }
    }

    private static func user(_ name: String, _ admin: Admin) async throws -> UserDescription {
        guard let found = try await admin.describeUsers([name]).first else {
            throw CommandFailure("there is no user \(name); dmq user list shows all users")
        }
        return found
    }

    /// Each mechanism takes a request of its own: Kafka allows one change of a user in each.
    private static func set(
        _ mechanisms: [ScramMechanism], _ name: String, _ command: ParsedCommand, _ client: Client
    ) async throws {
        let password = try PasswordInput.read(command, for: name)
        // The time-out begins after the password has been typed.
        let admin = Admin(client, command)
        for mechanism in mechanisms {
            try await admin.setPassword(
                password, of: name, mechanism, iterations: command.integer(iterations.name))
        }
    }

    static func remove(_ user: UserDescription, _ admin: Admin) async throws {
        func wasAbsent(removing mechanism: ScramMechanism) async throws -> Bool {
            try await LostResponse.tolerate(.resourceNotFound) {
                try await admin.removeCredential(of: user.name, mechanism)
            }
        }

        var wasRefused = false
        for mechanism in user.credentials.keys {
            if try await wasAbsent(removing: mechanism) { wasRefused = true }
        }
        guard wasRefused else { return }
        // A refusal can also mean that the description is outdated, and the user has another mechanism.
        for mechanism in ScramMechanism.allCases where user.credentials[mechanism] == nil {
            _ = try await wasAbsent(removing: mechanism)
        }
    }

    private static func list(_ admin: Admin, _ output: Output, asJSON: Bool) async throws {
        let users = try await admin.describeUsers()
        if asJSON {
            for user in users {
                try output.json { json in
                    json.field("user", user.name)
                    json.object("mechanisms") { json in
                        for (mechanism, count) in sorted(user) { json.field(mechanism.name, count) }
                    }
                }
            }
            return
        }
        try output.list(
            users, asJSON: false,
            [
                .text("user", "user") { $0.name },
                .text("mechanisms", "mechanisms") {
                    sorted($0).map { "\($0.mechanism.name) (\($0.iterations) iterations)" }
                        .joined(separator: ", ")
                },
            ])
    }

    private static func sorted(_ user: UserDescription) -> [(mechanism: ScramMechanism, iterations: Int)] {
        user.credentials.sorted { $0.key.rawValue < $1.key.rawValue }.map { ($0.key, $0.value) }
    }
}
