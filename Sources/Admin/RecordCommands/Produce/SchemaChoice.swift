internal import CommandLineKit
internal import CommandSupport
internal import RecordForm
internal import SchemaFormat

/// The options of `dmq produce` that choose a schema for keys or for values.
struct SchemaChoice {
    let part: RecordPart
    let wanted: WantedSchema

    static func options(for part: RecordPart) -> [CommandOption] {
        let names = optionNames(part)
        return [
            CommandOption(
                names.subject, .text, placeholder: "SUBJECT",
                summary: "\(part.rawValue)s are JSON, to be encoded with a schema of this subject"),
            VersionChoice.option(names.version, "the version of --\(names.subject) [latest]"),
            CommandOption(
                names.message, .text, placeholder: "NAME",
                summary: "the Protobuf message in --\(names.subject) [the first]"),
        ]
    }

    private static func optionNames(_ part: RecordPart) -> (subject: String, version: String, message: String)
    {
        part == .key
            ? ("key-schema", "key-schema-version", "key-message") : ("schema", "schema-version", "message")
    }

    /// Nil if the part is written as it is.
    init?(_ command: ParsedCommand, _ part: RecordPart) throws(CommandLineError) {
        let names = Self.optionNames(part)
        guard let subject = command.textIfGiven(names.subject) else {
            guard let other = [names.version, names.message].first(where: command.has) else { return nil }
            throw .missingOption("--\(names.subject)", expected: "with --\(other)")
        }
        if command.flag("from-json") {
            throw .badValue(
                option: "--\(names.subject)", value: subject,
                reason: "with --from-json, each line names its schemas")
        }
        if part == .key, !command.has("key"), !command.has("key-separator") {
            throw .missingOption("--key or --key-separator", expected: "with --\(names.subject)")
        }
        self.part = part
        var version: Int32?
        if case .number(let number) = try VersionChoice(command, names.version) { version = number }
        wanted = WantedSchema(subject: subject, version: version, message: command.textIfGiven(names.message))
    }
}
