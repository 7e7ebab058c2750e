import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import TextFormats

/// `dmq profile`: keeps the addresses and credentials of clusters under names.
enum ProfileCommand {
    private enum Action: String, CommandAction {
        case create, list, show, use, set, delete
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        let output = Output()
        switch action {
        case .create: try create(command, output)
        case .list: try list(command, output)
        case .show: try show(command, output)
        case .use: try use(command, output)
        case .set: try set(command, output)
        case .delete:
            try ProfileStore.change { try $0.removeProfile(command.arguments[0]) }
            try output.line("profile \(command.arguments[0]) deleted")
        }
        try output.flush()
        return 0
    }

    private static let description = CommandDescription(
        name: "profile", summary: "Keeps the addresses and credentials of clusters under names.",
        subcommands: [
            CommandDescription(
                name: "create", summary: "Creates a profile.",
                options: ProfileChange.options + [
                    CommandOption("use", .flag, summary: "make it the current one")
                ],
                arguments: CommandArguments("NAME", count: 1...1, "the name of the new profile"),
                examples: [
                    CommandExample(
                        "dmq profile create test -b test:9092 --user alice", "asks for the password"),
                    CommandExample(
                        "dmq profile create prod --config client.properties", "from a file of Kafka's"),
                ]),
            CommandDescription(name: "list", summary: "Lists the profiles.", options: [ClientOptions.json]),
            CommandDescription(
                name: "show", summary: "Shows the properties of a profile, without its secrets.",
                options: [ClientOptions.json],
                arguments: CommandArguments("PROFILE", count: 0...1, "the profile [the current one]")),
            CommandDescription(
                name: "use", summary: "Chooses the profile for commands that name no cluster.",
                options: [CommandOption("none", .flag, summary: "use no profile")],
                arguments: CommandArguments("PROFILE", count: 0...1, "the profile")),
            CommandDescription(
                name: "set", summary: "Changes properties of a profile.",
                options: ProfileChange.options + [
                    CommandOption(
                        "unset", .text, placeholder: "NAME", repeats: true, summary: "a property to remove")
                ],
                arguments: CommandArguments(
                    "PROFILE", count: 0...100, "the profile [the current one], then NAME=VALUE pairs"),
                examples: [
                    CommandExample("dmq profile set prod security.protocol=SASL_SSL", "turns TLS on"),
                    CommandExample("dmq profile set prod --secret sasl.password", "asks for a new password"),
                ]),
            CommandDescription(
                name: "delete", summary: "Deletes a profile.",
                arguments: CommandArguments("PROFILE", count: 1...1, "the profile")),
        ],
        notes: [
            "Profiles are in $XDG_CONFIG_HOME/dmq/profiles, else in ~/.config/dmq/profiles. "
                + "Only you can read that file.",
            "DMQ_PROFILE and the current profile have no effect with --bootstrap, --config, "
                + "DMQ_BOOTSTRAP or DMQ_CONFIG.",
        ])

    private static func create(_ command: ParsedCommand, _ output: Output) throws {
        let name = command.arguments[0]
        guard Profile.isName(name) else {
            throw CommandLineError.badValue(option: "NAME", value: name, reason: Profile.nameRule)
        }
        let change = try ProfileChange(command)
        try ProfileStore.change { file in
            try file.addProfile(name)
            try change.apply(to: name, in: &file)
            if command.flag("use") { file.currentName = name }
        }
        if command.flag("use") { warnAboutVariables() }
        let next = command.flag("use") ? " and in use" : "; dmq profile use \(name) makes it the current one"
        try output.line("profile \(name) created\(next)")
    }

    private static func set(_ command: ParsedCommand, _ output: Output) throws {
        let given = command.arguments.first.flatMap { $0.contains("=") ? nil : $0 }
        let name = try chosen(given).name
        let change = try ProfileChange(
            command, pairs: Array(command.arguments.dropFirst(given == nil ? 0 : 1)),
            removed: command.texts("unset"))
        if change.isEmpty { throw CommandLineError.tooFewArguments(expected: "NAME=VALUE") }
        try ProfileStore.change { try change.apply(to: name, in: &$0) }
        try output.line("profile \(name) changed")
    }

    private static func use(_ command: ParsedCommand, _ output: Output) throws {
        let name = command.arguments.first
        if let name, command.flag("none") { throw CommandLineError.tooManyArguments(first: name) }
        if name == nil, !command.flag("none") {
            throw CommandLineError.tooFewArguments(expected: "PROFILE or --none")
        }
        try ProfileStore.change { file in
            if let name { _ = try file.profile(name) }
            file.currentName = name
        }
        warnAboutVariables()
        try output.line(name.map { "profile \($0) is in use" } ?? "no profile is in use")
    }

    private static func warnAboutVariables() {
        let variable = ClusterChoice.overridingVariable ?? ClusterChoice.profileVariable
        if ClusterChoice.environment(variable) != nil {
            Terminal.complain("warning: \(variable) is set, and takes precedence over the current profile")
        }
    }

    private static func chosen(_ name: String?) throws -> Profile {
        let file = try ProfileStore.read()
        guard let name = name ?? file.selectedName else {
            throw CommandFailure("no profile is in use; name one of dmq profile list")
        }
        return try file.profile(name)
    }

    private static func list(_ command: ParsedCommand, _ output: Output) throws {
        let file = try ProfileStore.read()
        if ClusterChoice.overridingVariable != nil, file.selectedName != nil { warnAboutVariables() }
        try output.list(
            file.profiles, asJSON: command.flag("json"),
            [
                .text("profile", "name") { $0.name },
                .text("brokers", "bootstrap") { $0.values[Profile.addressName] ?? "" },
                .text("user", "user") { $0.properties.userName ?? "" },
                .text("state", "state") { $0.name == file.selectedName ? "current" : "" },
            ])
    }

    private static func show(_ command: ParsedCommand, _ output: Output) throws {
        let profile = try chosen(command.arguments.first)
        if command.flag("json") {
            return try output.json { json in
                json.field("name", profile.name)
                json.object("properties") { json in
                    for (name, value) in profile.shownValues { json.field(name, value) }
                }
            }
        }
        try output.line("[\(profile.name)]")
        for (name, value) in profile.shownValues { try output.line("\(name) = \(value)") }
    }
}
