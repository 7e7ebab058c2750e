package import CommandLineKit

/// `--dry-run` of commands whose requests Kafka's protocol cannot only validate. They look up what they would
/// change, and do not send the change.
package enum DryRun {
    package static let option = CommandOption(
        "dry-run", .flag, summary: "show what would change, without checking the permission for it")
    /// For a command that changes nothing without `--execute`.
    package static let despiteExecute = CommandOption(
        option.name, .flag, summary: "only show what would change, even with --execute")
}

extension ParsedCommand {
    package var isDryRun: Bool { flag(DryRun.option.name) }

    /// For a command that has `--execute`.
    package var executes: Bool { flag("execute") && !isDryRun }

    /// `deleted`, or `would be deleted` in a dry run.
    package func outcome(_ participle: String) -> String { isDryRun ? "would be \(participle)" : participle }
}
