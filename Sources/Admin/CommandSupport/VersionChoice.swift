package import CommandLineKit

/// A version of a subject, as an option and the registry's paths name it.
package enum VersionChoice: CustomStringConvertible {
    case latest
    case number(Int32)

    package static func option(_ name: String, _ summary: String) -> CommandOption {
        CommandOption(name, .text, placeholder: "NUMBER|latest", summary: summary)
    }

    /// Nil if the option is not given.
    package init?(_ command: ParsedCommand, _ option: String) throws(CommandLineError) {
        guard let text = command.textIfGiven(option) else { return nil }
        guard let choice = VersionChoice(text) else {
            throw .badValue(option: "--\(option)", value: text, reason: "use a number from 1, or latest")
        }
        self = choice
    }

    package init?(_ text: String) {
        if text == "latest" {
            self = .latest
        } else if let number = Int32(text), number > 0 {
            self = .number(number)
        } else {
            return nil
        }
    }

    package var description: String { if case .number(let number) = self { "\(number)" } else { "latest" } }
}
