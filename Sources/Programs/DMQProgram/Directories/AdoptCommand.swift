import Broker
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import SystemIO

/// `dmq cluster adopt`: has a stopped node take log directories as they are, after changes on purpose.
enum AdoptCommand {
    static let description = CommandDescription(
        name: "adopt", summary: "Has a stopped node take its logs as they are, after you have changed files.",
        arguments: CommandArguments("DIRECTORY", count: 1...Int.max, "log directories of the node"),
        examples: [
            CommandExample("dmq cluster adopt /var/lib/dmq", "after old segments were deleted by hand")
        ],
        notes: [
            "Missing folders, and missing segments at the start or the end of a log, are then no damage.",
            "When such a replica leads, the others delete their records below its first segment too.",
        ])

    static func run(_ command: ParsedCommand) async throws -> Int32 {
        let output = Output()
        for path in command.arguments {
            // Its lock would make the node count as an old one, which does not apply mounted settings.
            if DirectoryFormat.exists(path, PosixFileSystem()), !NodeHistory.wasOpened(path) {
                throw CommandFailure("dmq has not run on \(path), so its first start adopts the logs anyway")
            }
            try DirectoryFormat.adopt(path, PosixFileSystem())
            if command.flag("json") {
                try output.json { $0.field("adopted", path) }
            } else {
                try output.line("the next start takes the logs of \(path) as they are")
            }
            try output.flush()
        }
        return 0
    }
}
