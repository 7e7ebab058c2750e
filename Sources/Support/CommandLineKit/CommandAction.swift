internal import Base

/// The subcommands of a command as an enum with their names. A `switch` over it needs no `default`, so the
/// compiler finds a subcommand that is not handled.
public protocol CommandAction: RawRepresentable<String>, CaseIterable, Sendable {}

extension CommandAction {
    /// Whether the cases are exactly the subcommands in a description.
    public static func matches(_ command: CommandDescription) -> Bool {
        Set(allCases.map(\.rawValue)) == Set(command.subcommands.map(\.name))
    }

    /// The subcommand that a command line has chosen.
    /// - Parameter depth: its index in `ParsedCommand.path`; nil for the innermost one.
    public init(_ command: ParsedCommand, depth: Int? = nil) {
        let name = command.path[depth ?? command.path.count - 1]
        guard let action = Self(rawValue: name) else { invariantFailed("\(Self.self) has no case \(name)") }
        self = action
    }
}
