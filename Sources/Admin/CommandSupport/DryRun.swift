package import CommandLineKit

/// `--dry-run` of commands whose requests Kafka's protocol cannot only validate. They look up what they would
/// change, and do not send the change.
package enum DryRun {
    package static let option = CommandOption(
        "dry-run", .flag, summary: "show what would change, without checking the permission for it")
}

extension ParsedCommand {
    package var isDryRun: Bool { flag(DryRun.option.name) }

    /// `deleted`, or `would be deleted` in a dry run.
    package func outcome(_ participle: String) -> String { isDryRun ? "would be \(participle)" : participle }
}
