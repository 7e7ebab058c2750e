internal import CommandLineKit

/// The options of `kafka-dump-log` for which an alias is not enough.
enum KafkaDumpHabits {
    /// - Parameter warn: gets a line for each option that has no effect.
    static func rewrite(_ arguments: [String], warn: (String) -> Void) throws(CommandLineError) -> [String] {
        var (rest, words, files): (ArraySlice<String>, [String], [String]) = (arguments[...], [], [])
        while let word = rest.first, word != "--" {
            rest.removeFirst()
            let name = String(word.prefix { $0 != "=" })
            var value: String {
                name == word ? rest.popFirst() ?? "" : String(word.dropFirst(name.count + 1))
            }
            switch name {
            case "--files": files += value.split(separator: ",").map(String.init)
            case "--skip-record-metadata": warn("\(name) has no effect")
            case "--max-message-size": warn("\(name) \(value) has no effect")
            case "--key-decoder-class", "--value-decoder-class":
                throw .badValue(
                    option: name, value: value, reason: "Java classes cannot be loaded; see --format")
            default: words.append(word)
            }
        }
        return files.isEmpty ? words + rest : words + ["--"] + files + rest.dropFirst()
    }
}
