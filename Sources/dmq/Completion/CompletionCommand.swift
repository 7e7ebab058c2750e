import Base
internal import CommandLineKit
import DMQClient
import SystemIO

/// `dmq completion`: the scripts with which shells complete the command line.
enum CompletionCommand {
    static let command = Subcommand(description: description) { command in
        if command.path.last == names {
            guard let kind = NameKind(rawValue: command.arguments[0]) else {
                throw CommandLineError.badValue(
                    option: "KIND", value: command.arguments[0],
                    reason: "use \(NameKind.allCases.map(\.rawValue).joined(separator: ", "))")
            }
            // A broker that does not respond only costs the names.
            let found = (try? await kind.names()) ?? []
            // The shell would print control characters, and could not use a name with escapes.
            let printable = found.filter { escapingControls($0) == $0 }
            try StandardStream.output.write(printable.map { $0 + "\n" }.joined())
            return 0
        }
        try StandardStream.output.write(CompletionScript(Program.description).text(command.path.last ?? ""))
        return 0
    }

    private static let names = "names"

    private static let description = CommandDescription(
        name: "completion", summary: "Prints a script with which a shell completes the command line.",
        subcommands: [
            CommandDescription(
                name: "bash", summary: "For bash.",
                examples: [CommandExample("source <(dmq completion bash)", "in ~/.bashrc")]),
            CommandDescription(
                name: "zsh", summary: "For zsh.",
                examples: [CommandExample("source <(dmq completion zsh)", "in ~/.zshrc, after compinit")]),
            CommandDescription(
                name: "fish", summary: "For fish.",
                examples: [CommandExample("dmq completion fish | source", "in config.fish")]),
            CommandDescription(
                name: names, summary: "Prints names of topics, groups, ...; used by the scripts.",
                arguments: CommandArguments(
                    "KIND", count: 1...1, NameKind.allCases.map(\.rawValue).joined(separator: ", "))),
        ])
}
