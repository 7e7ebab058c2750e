internal import ClusterTools
package import CommandLineKit
import SystemIO

/// The one rule for changes that destroy records or access:
///
/// | the command line | at a terminal | elsewhere |
/// | --- | --- | --- |
/// | names what is destroyed | asks | goes on |
/// | does not name it | asks | fails |
/// | has `--yes` | goes on | goes on |
package enum Confirmation {
    package static let option = CommandOption("yes", .flag, summary: "accept the loss without a question")

    /// What a change destroys.
    package enum Loss {
        /// What the command line names, such as the topic of `dmq topic delete`.
        case named
        /// Records or access that the command line does not name, as with pruning or a shorter retention.
        case unnamed
    }

    /// A terminal delivers one line of at most this length with each read.
    private static let lineByteCount = 4096

    /// Runs a command that has `--dry-run` and `--json`. If the command needs consent, its dry run first
    /// shows the effect on the standard error.
    /// - Parameter body: returns whether everything has succeeded. Its time-out must begin when it is called.
    package static func run(
        _ loss: Loss, _ command: ParsedCommand, _ output: Output,
        _ body: (ParsedCommand, Output) async throws -> Bool
    ) async throws -> Bool {
        if !command.isDryRun, needsConsent(loss, command) {
            let preview = Output(to: .error)
            let dryRun = command.withFlag(DryRun.option.name, true).withFlag(ClientOptions.json.name, false)
            let isClean = try await body(dryRun, preview)
            // Nothing that the command line names exists.
            if preview.isUnused { return isClean }
            try preview.flush()
            try require(loss, command)
        }
        return try await body(command, output)
    }

    /// Call this before any part of the change is made.
    /// - Parameter effect: lines that describe the change, unless the caller has shown it already.
    /// - Throws: if the answer is no, or if an unnamed loss has neither a terminal nor `--yes`.
    package static func require(_ loss: Loss, _ command: ParsedCommand, effect: [String] = []) throws {
        guard needsConsent(loss, command) else { return }
        for line in effect { Terminal.complain(line) }
        guard hasTerminal else { throw CommandFailure("nothing was changed; add --yes to accept this") }
        try ask()
    }

    private static func needsConsent(_ loss: Loss, _ command: ParsedCommand) -> Bool {
        !command.flag(option.name) && (loss == .unnamed || hasTerminal)
    }

    private static var hasTerminal: Bool {
        CommandHost.current.ownsProcess && SequentialInput.standard.isTerminal
            && StandardStream.error.isTerminal
    }

    /// - Throws: unless the answer is yes.
    private static func ask() throws {
        try StandardStream.error.write("Continue? [y/N] ")
        let buffer = IOBuffer(byteCount: lineByteCount)
        let count = try SequentialInput.standard.read(into: buffer, 0..<buffer.byteCount)
        let line = String(decoding: [UInt8](copying: buffer.bytes.extracting(0..<count)), as: UTF8.self)
        guard ["y", "yes"].contains(line.filter { !$0.isWhitespace }.lowercased()) else {
            throw CommandFailure("nothing was changed")
        }
    }
}
