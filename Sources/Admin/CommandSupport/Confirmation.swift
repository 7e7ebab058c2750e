internal import ClusterTools
package import CommandLineKit
import SystemIO

/// Asks at the terminal before a change that cannot be undone. Scripts are never asked.
package enum Confirmation {
    package static let option = CommandOption("yes", .flag, summary: "do not ask before records are deleted")

    /// A terminal delivers one line of at most this length with each read.
    private static let lineByteCount = 4096

    package static func isWanted(_ command: ParsedCommand) -> Bool {
        !command.flag(option.name) && SequentialInput.standard.isTerminal && StandardStream.error.isTerminal
    }

    /// What a change destroys.
    package enum Loss {
        /// What the command line names, such as the topic of `dmq topic delete`.
        case named
        /// Records or access that the command line does not name, as with pruning or a shorter retention.
        case unnamed
    }

    /// Call this after the change has been shown, and before any part of it is made.
    /// - Throws: if the answer is no, or if nobody can be asked about an unnamed loss and `--yes` is missing.
    package static func require(_ loss: Loss, _ command: ParsedCommand) throws {
        if isWanted(command) { return try ask() }
        guard loss == .named || command.flag(option.name) else {
            throw CommandFailure("nothing was changed; add --yes to accept this loss")
        }
    }

    /// - Throws: unless the answer is yes.
    package static func ask() throws {
        try StandardStream.error.write("Continue? [y/N] ")
        let buffer = IOBuffer(byteCount: lineByteCount)
        let count = try SequentialInput.standard.read(into: buffer, 0..<buffer.byteCount)
        let line = String(decoding: [UInt8](copying: buffer.bytes.extracting(0..<count)), as: UTF8.self)
        guard ["y", "yes"].contains(line.filter { !$0.isWhitespace }.lowercased()) else {
            throw CommandFailure("nothing was changed")
        }
    }
}
