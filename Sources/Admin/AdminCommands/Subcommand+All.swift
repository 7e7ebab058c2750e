public import CommandLineKit
public import CommandSupport
internal import RecordCommands

extension Subcommand {
    /// The flag of `dmq server` with which `dmq up` starts its nodes.
    public static let ignoreEnvironment = "ignore-environment"

    /// All commands, in the order of the help text. The program supplies those that open log directories,
    /// so that this module does not depend on the broker.
    /// - Parameter program: describes the whole program when help or completion runs.
    public static func all(
        server: Subcommand, format: Subcommand, recoverQuorum: Subcommand, adopt: Subcommand,
        detach: Subcommand,
        program: @escaping @Sendable () -> CommandDescription
    ) -> [Subcommand] {
        [
            server, TopicCommand.command, ProduceCommand.command, ConsumeCommand.command,
            SchemaCommand.command,
            ApplyCommand.command,
            ConfigCommand.command, ClusterCommand.command(format, recoverQuorum, adopt, detach),
            BrokerCommand.command, ClientCommand.command, TopCommand.command,
            GroupCommand.command, QueueCommand.command, QuotaCommand.command, UserCommand.command,
            TokenCommand.command, AclCommand.command, TLSCommand.command, TransactionsCommand.command,
            LogDirectoriesCommand.command, SetAsideCommand.command, BackupCommand.command,
            RestoreCommand.command, UpCommand.command,
            ChaosCommand.command, BucketCommand.command, MigrateCommand.command, MirrorCommand.command,
            ProfileCommand.command, RunbookCommand.command, CompletionCommand.command(program),
            HelpCommand.command(program),
            HelpCommand.version(program),
        ]
    }
}
