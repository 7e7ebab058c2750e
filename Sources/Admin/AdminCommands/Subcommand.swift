internal import Base
public import CommandLineKit

/// A command of `dmq`.
public struct Subcommand: Sendable {
    public let description: CommandDescription
    /// Runs the command and returns the exit status. An error is printed and ends `dmq` with status 1, or 2
    /// for wrong usage.
    public let run: @Sendable (ParsedCommand) async throws -> Int32

    public init(
        description: CommandDescription, run: @escaping @Sendable (ParsedCommand) async throws -> Int32
    ) {
        self.description = description
        self.run = run
    }

    /// A command with subcommands of its own, which `run` gets as cases of an enum.
    init<Action: CommandAction>(
        description: CommandDescription,
        dispatch: @escaping @Sendable (Action, ParsedCommand) async throws -> Int32
    ) {
        invariant(
            Action.matches(description), "the cases of \(Action.self) differ from dmq \(description.name)")
        self.init(description: description, run: { try await dispatch(Action($0), $0) })
    }
}

extension Subcommand {
    /// The flag of `dmq server` with which `dmq up` starts its nodes.
    public static let ignoreEnvironment = "ignore-environment"

    /// All commands, in the order of the help text. The program supplies those that open log directories,
    /// so that this module does not depend on the broker.
    /// - Parameter program: describes the whole program when help or completion runs.
    public static func all(
        server: Subcommand, format: Subcommand, recoverQuorum: Subcommand, adopt: Subcommand,
        program: @escaping @Sendable () -> CommandDescription
    ) -> [Subcommand] {
        [
            server, TopicCommand.command, ProduceCommand.command, ConsumeCommand.command,
            SchemaCommand.command,
            ConfigCommand.command, ClusterCommand.command(format, recoverQuorum, adopt),
            BrokerCommand.command,
            GroupCommand.command, QueueCommand.command, QuotaCommand.command, UserCommand.command,
            TokenCommand.command, AclCommand.command, TLSCommand.command, TransactionsCommand.command,
            LogDirectoriesCommand.command, SetAsideCommand.command, BackupCommand.command,
            RestoreCommand.command, UpCommand.command,
            ChaosCommand.command, BucketCommand.command, MigrateCommand.command, MirrorCommand.command,
            ProfileCommand.command, CompletionCommand.command(program), HelpCommand.command(program),
            HelpCommand.version(program),
        ]
    }
}
