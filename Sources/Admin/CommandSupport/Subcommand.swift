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
    package init<Action: CommandAction>(
        description: CommandDescription,
        dispatch: @escaping @Sendable (Action, ParsedCommand) async throws -> Int32
    ) {
        invariant(
            Action.matches(description), "the cases of \(Action.self) differ from dmq \(description.name)")
        self.init(description: description, run: { try await dispatch(Action($0), $0) })
    }
}
