import Base
import TextFormats

/// The settings that `kafka-configs --alter` adds and deletes.
struct ConfigEdits {
    let added: [(key: String, value: String)]
    let deleted: [String]

    var names: [String] { added.map(\.key) + deleted }

    init(_ arguments: ToolArguments) throws {
        try arguments.allow("alter", onlyWith: ["add-config", "add-config-file", "delete-config"])
        try arguments.forbid("add-config", with: ["add-config-file"])
        var values = try ToolProperties(arguments, file: "add-config-file").values
        for (name, value) in try Self.elements(arguments.text("add-config") ?? "").map({ $0.pair() }) {
            // The text may be part of a password, so the error does not repeat it.
            guard let value else {
                throw ToolError.usage("--add-config needs NAME=VALUE,NAME=[VALUE,VALUE],...")
            }
            values[name.trimmed] = value.trimmed
        }
        added = values.sorted { $0.key < $1.key }
        deleted = arguments.texts("delete-config").flatMap(\.listElements)
        if names.isEmpty { throw ToolError.usage("--alter needs a setting to add or delete") }
    }

    /// Splits at the commas outside square brackets, and drops the brackets.
    private static func elements(_ text: String) -> [String] {
        var elements = [""]
        var isInBrackets = false
        for letter in text {
            switch letter {
            case "[", "]": isInBrackets = letter == "["
            case "," where !isInBrackets: elements.append("")
            default: elements[elements.count - 1].append(letter)
            }
        }
        return elements.filter { !$0.isEmpty }
    }

    /// Refuses to delete a setting that is not set.
    func checkDeletions(against existing: [String]) throws(ToolError) {
        let missing = deleted.filter { !existing.contains($0) }.map { SecretText.withoutValue($0) }
        if !missing.isEmpty { throw .failed("Invalid config(s): \(missing.joined(separator: ","))") }
    }
}
