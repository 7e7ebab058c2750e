package import CommandLineKit
package import Settings
internal import TextFormats

/// Settings on a command line, each as `KEY=VALUE`. Errors name a wrong one by its number, because it may
/// have a secret.
package struct SettingPairs {
    package let all: [(key: String, value: String)]
    private let option: String

    /// - Parameter example: a valid pair, for the error.
    package init(
        _ texts: [String], option: String = "--set", example: String = "log.retention.ms=7d"
    ) throws(CommandLineError) {
        self.option = option
        all = try texts.enumerated().map { index, text throws(CommandLineError) in
            // After a wrong separator, the padding at the end of a key would pass for the sign.
            guard let sign = text.firstIndex(of: "="), sign > text.startIndex,
                SecretText.hasOnlyNameCharacters(text[..<sign])
            else {
                throw .badPair(option: option, number: index + 1, reason: "write KEY=VALUE, as in \(example)")
            }
            return (String(text[..<sign]), String(text[sign...].dropFirst()))
        }
    }

    /// Adds the number of the pair to an error that does not show its key.
    package func addingPlace(to error: SettingError) -> SettingError {
        guard case .unknown(let name, let scope) = error, !SettingTable.mayShow(name, scope),
            let index = all.firstIndex(where: { $0.key == name })
        else { return error }
        return .conflict("\(option) number \(index + 1): \(error)")
    }
}
