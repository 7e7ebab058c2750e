internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
internal import SchemaFormat
internal import Schemas
internal import TextFormats

/// `dmq schema compare`.
enum SchemaComparison {
    static let description = CommandDescription(
        name: "compare", summary: "Shows the lines in which two versions differ, or a version and a file.",
        options: [
            VersionChoice.option("from", "the old version [the one before --to; with --file the latest]"),
            VersionChoice.option("to", "the new version [latest]"),
            CommandOption(
                "file", .text, placeholder: "FILE", summary: "the new schema; - for the standard input"),
        ] + SchemaFile.options, arguments: SchemaCommand.subject,
        examples: [
            CommandExample("dmq schema compare orders-value", "what the latest version has changed"),
            CommandExample("dmq schema compare orders-value --file order.avsc", "what a file would change"),
        ],
        notes: [
            "A file's layout does not count. Without --reference it has the references of the old version.",
            "The exit status is 0 also if they differ. dmq schema check tells whether they are compatible.",
        ])

    private typealias Side = (name: String, source: SchemaSource)

    static func run(_ command: ParsedCommand, _ registry: RegistryCaller, _ output: Output) async throws {
        let (old, new) =
            command.has("file")
            ? try await versionAndFile(command, registry) : try await versions(command, registry)
        let normalizes = command.flag("normalize")
        let difference = LineDifference(
            from: try await lines(of: old, normalizes: normalizes, registry),
            to: try await lines(of: new, normalizes: normalizes, registry))
        if !difference.isMinimal {
            Terminal.complain(
                "too many lines differ: all from the first change to the last are shown as replaced")
        }
        let shown = difference.shown
        if command.flag("json") {
            return try output.json { json in
                json.field("from", old.name)
                json.field("to", new.name)
                json.field("same", shown.isEmpty)
                json.array("lines") { json in for line in shown { json.value(line) } }
            }
        }
        if shown.isEmpty { return try output.line("\(old.name) and \(new.name) are the same") }
        for line in ["--- \(old.name)", "+++ \(new.name)"] + shown { try output.line(line) }
    }

    private static func versions(_ command: ParsedCommand, _ registry: RegistryCaller) async throws -> (
        Side, Side
    ) {
        for name in ["type", "reference"] where command.has(name) {
            throw CommandLineError.missingOption("--file", expected: "with --\(name)")
        }
        let subject = command.arguments[0]
        var from = try VersionChoice(command, "from")
        let new = try await registry.version(
            VersionChoice(command, "to") ?? .latest, of: subject, withDeleted: true)
        if from == nil {
            let numbers = try await registry.versionNumbers(of: subject, withDeleted: new.isDeleted)
            from = numbers.last { $0 < new.number }.map { .number($0) }
        }
        guard let from else {
            throw CommandFailure("there is no version before \(new); use --from or --file")
        }
        let old = try await registry.version(from, of: subject, withDeleted: true)
        return (("\(old)", old.schema.source), ("\(new)", new.schema.source))
    }

    private static func versionAndFile(_ command: ParsedCommand, _ registry: RegistryCaller) async throws -> (
        Side, Side
    ) {
        if let to = command.textIfGiven("to") {
            throw CommandLineError.badValue(
                option: "--to", value: to, reason: "--file is the new schema; use --from")
        }
        let from = try VersionChoice(command, "from") ?? .latest
        let file = try await SchemaFile(command, registry)
        let version = try await registry.version(from, of: command.arguments[0], withDeleted: true)
        // A file has no metadata or rules, so those of the version are no difference.
        var new = version.schema.source
        if command.has("reference") || file.source.type != new.type {
            new.references = file.source.references
        }
        new.type = file.source.type
        new.text = file.source.text
        return (("\(version)", version.schema.source), (file.name, new))
    }

    /// A stored schema is printed again too, because another registry may have written it.
    private static func lines(of side: Side, normalizes: Bool, _ registry: RegistryCaller) async throws
        -> [String]
    {
        var source = side.source
        let references = try await resolve(source.references, registry)
        do throws(SchemaError) {
            let parsed = try source.type.parse(source.text, references: references)
            source.text = parsed.text(normalizes ? .normalized : .canonical)
        } catch {
            throw CommandFailure("\(side.name) is not valid as \(source.type.rawValue): \(error)")
        }
        return ["type \(source.type.rawValue)"] + SchemaLayout.attachments(of: source)
            + SchemaLayout.lines(of: source)
    }

    private static func resolve(_ references: [SchemaReference], _ registry: RegistryCaller) async throws
        -> [ReferencedSchema]
    {
        var resolved: [ReferencedSchema] = []
        var names = NameSet()
        for reference in references {
            let schema = try await registry.version(
                .number(reference.version), of: reference.subject, withDeleted: true, withReferences: true
            ).schema
            let direct = ReferencedSchema(name: reference.name, text: schema.source.text)
            for one in schema.references + [direct] where !names.contains(one.name) {
                names.insert(one.name)
                resolved.append(one)
            }
        }
        return resolved
    }
}
