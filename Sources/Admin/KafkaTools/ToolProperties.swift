import CommandSupport
import TextFormats

/// Java properties from a file and from `NAME=VALUE` options, which take precedence.
struct ToolProperties: Sendable {
    var values: [String: String] = [:]

    /// - Parameters:
    ///   - file: the option that names the file.
    ///   - pairs: the option that gives single properties.
    init(_ arguments: ToolArguments, file: String = "command-config", pairs: String = "command-property")
        throws(ToolError)
    {
        if let path = try arguments.text(file) {
            do {
                values = try JavaProperties(parsing: SmallFile.read(path), allowsRepetition: true)
                    .valuesAsUTF8
            } catch {
                throw .usage("the properties in \(SecretText.shownPath(path)) cannot be read: \(error)")
            }
        }
        for (name, value) in arguments.texts(pairs).map({ $0.pair() }) { values[name] = value ?? "" }
    }

    /// Lets options replace the properties that they stand for.
    mutating func override(_ names: [(option: String, property: String)], from arguments: ToolArguments)
        throws(ToolError)
    {
        for (option, property) in names {
            if let value = try arguments.text(option) { values[property] = value }
        }
    }

    subscript(name: String) -> String? { values[name]?.trimmed }

    /// The value as it is, since spaces count in separators.
    func bytes(_ name: String, default text: String) -> [UInt8] { Array((values[name] ?? text).utf8) }

    func flag(_ name: String) -> Bool? { self[name].map { $0.lowercased() == "true" } }

    /// Replaces a size or a time if the property is set.
    func update<Number: FixedWidthInteger>(_ number: inout Number, from name: String) throws(ToolError) {
        guard let text = self[name] else { return }
        let value: Int64 = try text.integer(for: name)
        if value < 0 { throw .usage("\(name) cannot be negative") }
        // Scripts write Java's largest long for "no limit".
        number = Number(clamping: Int32(clamping: value))
    }

    /// The meaning of a property with a few possible values; nil if it is not set.
    func choice<Value>(_ name: String, _ choices: KeyValuePairs<String, Value>) throws(ToolError) -> Value? {
        guard let text = self[name] else { return nil }
        guard let chosen = choices.first(where: { $0.key == text.lowercased() }) else {
            throw .usage(
                "\(name) cannot be '\(SecretText.shown(text))'; dmq serves "
                    + choices.map(\.key).joined(separator: ", "))
        }
        return chosen.value
    }
}
