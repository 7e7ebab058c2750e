import Base
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import SystemIO

/// `dmq completion`: the scripts with which shells complete the command line.
enum CompletionCommand {
    private enum Action: String, CommandAction {
        case bash, zsh, fish, names
    }

    static func command(_ program: @escaping @Sendable () -> CommandDescription) -> Subcommand {
        Subcommand(description: description) { (action: Action, command) in
            let text =
                switch action {
                case .bash: CompletionScript(program()).text(.bash)
                case .zsh: CompletionScript(program()).text(.zsh)
                case .fish: CompletionScript(program()).text(.fish)
                case .names: try await names(command.arguments[0], profile: command.textIfGiven("profile"))
                }
            try StandardStream.output.write(text)
            return 0
        }
    }

    /// The names of a kind, one on each line.
    private static func names(_ word: String, profile: String?) async throws(CommandLineError) -> String {
        guard let kind = NameKind(rawValue: word) else {
            throw .badValue(
                option: "KIND", value: word,
                reason: "use \(NameKind.allCases.map(\.rawValue).joined(separator: ", "))")
        }
        // A broker that does not respond only costs the names.
        let found = (try? await kind.names(profile: profile)) ?? []
        // The shell would print control characters, and could not use a name with escapes.
        let printable = found.filter { escapingControls($0) == $0 }
        // Any client can choose a name, and bash expands the words that it offers.
        return printable.filter { !$0.utf8.contains(where: "$`<>".utf8.contains) }.map { $0 + "\n" }.joined()
    }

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
                name: "names", summary: "Prints names of topics, groups, ...; used by the scripts.",
                options: [ClientOptions.profile],
                arguments: CommandArguments(
                    "KIND", count: 1...1, NameKind.allCases.map(\.rawValue).joined(separator: ", "))),
        ])
}
