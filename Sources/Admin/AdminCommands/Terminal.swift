internal import Base
internal import Settings
internal import SystemIO

/// Prints the errors and warnings of commands.
public enum Terminal {
    /// Prints a message of one line on the standard error. Control characters are escaped, since names in it
    /// may come from any client.
    public static func complain(_ text: String) { complain(lines: [text]) }

    /// Prints an error; of several errors in the settings each has a line.
    public static func complain(about error: any Error) {
        complain(lines: (error as? SettingErrors)?.errors.map(\.description) ?? ["\(error)"])
    }

    private static func complain(lines: [String]) {
        let text = lines.map(escapingControls).joined(separator: "\n")
        let isColoured = StandardStream.error.isTerminal
        let name = isColoured ? "\u{1B}[31mdmq\u{1B}[0m" : "dmq"
        _ = try? StandardStream.error.write("\(name): \(text)\n")
    }
}
