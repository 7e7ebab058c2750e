internal import CommandLineKit
internal import CommandSupport
import SystemIO

/// `dmq help` and `dmq version`: the same as `--help` and `--version`. Also writes the manual pages.
enum HelpCommand {
    static func command(_ program: @escaping @Sendable () -> CommandDescription) -> Subcommand {
        Subcommand(
            description: CommandDescription(
                name: "help", summary: "Prints help for a command.",
                options: [
                    CommandOption(
                        "man-pages", .text, placeholder: "PATH",
                        summary: "write the manual pages for man into this directory instead")
                ],
                arguments: CommandArguments(
                    "COMMAND", count: 0...3, "the command; none for the list of commands"),
                examples: [CommandExample("dmq help topic create", "the same as dmq topic create --help")])
        ) { command in
            if let directory = command.textIfGiven("man-pages") {
                return try writePages(directory, program())
            }
            return try show(RpkHabits.translate(command.arguments) + ["--help"], program())
        }
    }

    static func version(_ program: @escaping @Sendable () -> CommandDescription) -> Subcommand {
        Subcommand(
            description: CommandDescription(name: "version", summary: "Prints the version.")
        ) { _ in
            try show(["--version"], program())
        }
    }

    private static func writePages(_ directory: String, _ program: CommandDescription) throws -> Int32 {
        try PosixFileSystem(createsPublicFiles: true).createDirectory(directory)
        for page in ManualPage.all(program) {
            try SmallFile.publish("\(directory)/\(page.name).1", Array(page.text.utf8))
        }
        return 0
    }

    private static func show(_ words: [String], _ program: CommandDescription) throws -> Int32 {
        if case .help(let text) = try CommandLineParser(program).parse(words) {
            try StandardStream.output.write(text)
        }
        return 0
    }
}
