import Base
internal import CommandLineKit
import DMQClient
import Settings
import SystemIO

/// A command of `dmq`.
struct Subcommand: Sendable {
    let description: CommandDescription
    /// Runs the command and returns the exit status. An error is printed and ends `dmq` with status 1, or 2
    /// for wrong usage.
    let run: @Sendable (ParsedCommand) async throws -> Int32
}

extension Subcommand {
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

/// The program `dmq`: a table of commands, one file each.
enum Program {
    static let commands: [Subcommand] = [
        ServerCommand.command, TopicCommand.command, ProduceCommand.command, ConsumeCommand.command,
        ConfigCommand.command, ClusterCommand.command, BrokerCommand.command, GroupCommand.command,
        QueueCommand.command,
        QuotaCommand.command, UserCommand.command, TokenCommand.command, AclCommand.command,
        TLSCommand.command, TransactionsCommand.command, LogDirectoriesCommand.command,
        BackupCommand.command, RestoreCommand.command, UpCommand.command, ChaosCommand.command,
        BucketCommand.command, MigrateCommand.command, MirrorCommand.command, CompletionCommand.command,
        HelpCommand.command, HelpCommand.version,
    ]

    static let description = CommandDescription(
        name: "dmq", summary: "A message queue that speaks Kafka's protocol.",
        subcommands: commands.map(\.description),
        examples: [
            CommandExample("dmq server", "a broker on port 9092, with its data in ./dmq-data"),
            CommandExample("dmq topic create events --partitions 6", "creates a topic"),
            CommandExample("echo hello | dmq produce events", "writes a record"),
            CommandExample("dmq consume events --exit", "prints all records, then exits"),
        ],
        notes: [
            "The broker is found by --bootstrap, else by the environment variable DMQ_BOOTSTRAP, else at "
                + "127.0.0.1:9092.",
            "Options have the names of Kafka's tools as well: --bootstrap-server, --topic, --group, "
                + "--replication-factor, --max-messages.",
            "Exit status: 0 success, 1 failure, 2 wrong usage.",
        ])

    /// - Returns: the exit status.
    static func run(_ arguments: [String]) async -> Int32 {
        do {
            switch try parse(arguments) {
            case .help(let text):
                try StandardStream.output.write(text)
                return 0
            case .run(let command):
                guard let chosen = commands.first(where: { $0.description.name == command.path.first }) else {
                    return CommandLineError.exitStatus
                }
                return try await chosen.run(command)
            }
        } catch let error as IOError where error.errno == .brokenPipe {
            // The reader of the output has closed it, as `head` does.
            return 0
        } catch {
            if let advice = KafkaOptions.advice(error, command: arguments.first) {
                complain(advice)
            } else {
                complain(about: error)
            }
            return isWrongUsage(error) ? CommandLineError.exitStatus : 1
        }
    }

    private static func parse(_ arguments: [String]) throws(CommandLineError) -> CommandLineRequest {
        do throws(CommandLineError) {
            return try CommandLineParser(description).parse(arguments)
        } catch {
            // `dmq topic help` and `dmq topic create help` mean --help.
            guard case .unknownSubcommand("help", _, _) = error else { throw error }
            return try CommandLineParser(description).parse(arguments.map { $0 == "help" ? "--help" : $0 })
        }
    }

    private static func isWrongUsage(_ error: any Error) -> Bool {
        switch error {
        case is CommandLineError: return true
        case ClientError.badAddress, ClientError.configuration: return true
        default: return false
        }
    }

    /// Prints a message of one line on the standard error. Control characters are escaped, since names in it
    /// may come from any client.
    static func complain(_ text: String) { complain(lines: [text]) }

    /// Prints an error; of several errors in the settings each has a line.
    static func complain(about error: any Error) {
        complain(lines: (error as? SettingErrors)?.errors.map(\.description) ?? ["\(error)"])
    }

    private static func complain(lines: [String]) {
        let text = lines.map(escapingControls).joined(separator: "\n")
        let isColoured = StandardStream.error.isTerminal
        let name = isColoured ? "\u{1B}[31mdmq\u{1B}[0m" : "dmq"
        _ = try? StandardStream.error.write("\(name): \(text)\n")
    }
}
