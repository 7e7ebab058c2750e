internal import ClusterTools
public import CommandLineKit
import SystemIO
internal import TextFormats

/// Reads passwords, which are never on a command line: other users of the machine could see them there.
public enum PasswordInput {
    public static let option = CommandOption(
        "password-file", .text, placeholder: "FILE",
        summary: "a file with the password in its first line; - for the standard input [asks for it]")

    /// The longest line that is taken for a password.
    public static let maximumByteCount = 4096

    /// The password from the file, else typed twice, else from the standard input.
    public static func read(_ command: ParsedCommand, for user: String) throws -> String {
        if let path = command.textIfGiven(option.name), path != "-" {
            return try read(path: path)
        }
        let input = SequentialInput.standard
        if !input.isTerminal { return try firstLine(of: input, "the standard input") }
        let typed = try ask("password of \(user): ", input)
        guard try ask("again: ", input) == typed else {
            throw CommandFailure("the two passwords differ; nothing was changed")
        }
        return typed
    }

    /// The password in the first line of a file.
    public static func read(path: String, limit: Int = maximumByteCount) throws -> String {
        do {
            return try firstLine(of: SequentialInput(path: path), path, limit: limit)
        } catch let error as IOError {
            // The path may be the password itself by mistake.
            throw CommandFailure("the file with the password cannot be read: \(error.errno)")
        }
    }

    private static func ask(_ question: String, _ input: SequentialInput) throws -> String {
        try StandardStream.error.write(question)
        defer { _ = try? StandardStream.error.write("\n") }
        return try input.withoutEcho { try firstLine(of: input, "the terminal") }
    }

    private static func firstLine(of input: SequentialInput, _ name: String, limit: Int = maximumByteCount)
        throws -> String
    {
        // Room for a line that is too long in UTF-16 as well.
        let buffer = IOBuffer(byteCount: 4 * limit)
        var filled = 0
        while filled < buffer.byteCount {
            let count = try input.read(into: buffer, filled..<buffer.byteCount)
            filled += count
            if count == 0 || hasLineEnd(buffer, (filled - count)..<filled) { break }
        }
        return try password(in: [UInt8](copying: buffer.bytes.extracting(0..<filled)), name, limit)
    }

    private static func hasLineEnd(_ buffer: IOBuffer, _ range: Range<Int>) -> Bool {
        range.contains { buffer.byte(at: $0) == UInt8(ascii: "\n") }
    }

    /// The first line of a text with any byte order mark and line ends.
    private static func password(in bytes: [UInt8], _ name: String, _ limit: Int) throws -> String {
        let line = TextEncoding.utf8(bytes).prefix { $0 != UInt8(ascii: "\n") && $0 != UInt8(ascii: "\r") }
        if line.count > limit {
            throw CommandFailure("the password in \(name) is longer than \(limit) bytes")
        }
        guard let text = String(validating: line, as: UTF8.self) else {
            throw CommandFailure("the password in \(name) is not text")
        }
        if text.isEmpty { throw CommandFailure("\(name) has no password in its first line") }
        return text
    }
}
