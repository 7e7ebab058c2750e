internal import CommandLineKit
internal import CommandSupport
internal import SchemaFormat
internal import Schemas
internal import TextFormats

/// `dmq schema list` and `dmq schema show`.
struct SchemaReport {
    let command: ParsedCommand
    let registry: RegistryCaller
    let output: Output

    private static let deleted = CommandOption("deleted", .flag, summary: "also soft-deleted versions")

    static let listDescription = CommandDescription(
        name: "list", summary: "Lists the subjects with their latest versions, or the versions of one.",
        options: [deleted], arguments: CommandArguments("SUBJECT", count: 0...1, "a subject; none for all"))

    static let showDescription = CommandDescription(
        name: "show", summary: "Prints a schema.",
        options: [
            VersionChoice.option("version", "the version of the subject [latest]"),
            CommandOption(
                "id", aliases: ["guid"], .text, placeholder: "ID|GUID", summary: "instead of a subject"),
            CommandOption("only-schema", .flag, summary: "print nothing but the schema, as for a file"),
            deleted,
        ], arguments: CommandArguments("SUBJECT", count: 0...1, "the subject, unless --id is given"),
        examples: [
            CommandExample("dmq schema show orders-value --only-schema > order.avsc", "saves the latest"),
            CommandExample("dmq schema show --id 7", "the schema that a record names"),
        ])

    private var withDeleted: Bool { command.flag(Self.deleted.name) }

    func list() async throws {
        var rows: [RegisteredVersion] = []
        if let subject = command.arguments.first {
            for number in try await registry.versionNumbers(of: subject, withDeleted: withDeleted) {
                rows.append(try await registry.version(.number(number), of: subject, withDeleted: true))
            }
        } else {
            rows = try await latestVersions()
        }
        var columns: [ListColumn<RegisteredVersion>] = [
            .text("subject", "subject") { $0.subject }, .number("version", "version") { $0.number },
            .number("id", "id") { $0.schema.id },
            .text("type", "schemaType") { $0.schema.source.type.rawValue },
        ]
        if withDeleted { columns.append(.text("state", "state") { $0.isDeleted ? "deleted" : "active" }) }
        try output.list(rows, asJSON: command.flag("json"), columns)
    }

    private func latestVersions() async throws -> [RegisteredVersion] {
        var versions: [RegisteredVersion] = []
        // The registry limits a page both by this count and by its size.
        var limit = 1_000
        while true {
            do {
                let response = try await registry.call(
                    "GET", ["schemas"], flags: ["latestOnly": true, "deleted": withDeleted],
                    parameters: [("offset", "\(versions.count)"), ("limit", "\(limit)")])
                let page: [OrderedJSON] = response.array ?? []
                for item in page { versions.append(try RegisteredVersion(item)) }
                if page.count < limit { return versions }
            } catch let refusal as RegistryCaller.Refusal where refusal.code == .tooLarge && limit > 1 {
                limit /= 10
            }
        }
    }

    func show() async throws {
        let response = try await registry.call("GET", shownPath(), flags: ["deleted": withDeleted])
        if command.flag("json") { return try output.line(response.printed) }
        let schema = try FetchedSchema(response)
        var lines: [String] = []
        if !command.flag("only-schema") {
            lines = [
                "schema \(schema.id), \(schema.source.type.rawValue), GUID \(response["guid"]?.text ?? "")"
            ]
            lines += try await uses(of: schema, response)
            lines += SchemaLayout.attachments(of: schema.source) + [""]
        }
        for line in lines + SchemaLayout.lines(of: schema.source) { try output.line(line) }
    }

    private func shownPath() throws(CommandLineError) -> [String] {
        guard let text = command.textIfGiven("id") else {
            guard let subject = command.arguments.first else {
                throw .tooFewArguments(expected: "SUBJECT or --id")
            }
            let version = try VersionChoice(command, "version") ?? .latest
            return ["subjects", subject, "versions", "\(version)"]
        }
        guard command.arguments.isEmpty, !command.has("version") else {
            throw .badValue(option: "--id", value: text, reason: "leave out the subject and --version")
        }
        if let guid = SchemaGUID(text) { return SchemaID.guid(guid).path }
        if let number = Int32(text) { return SchemaID.number(number).path }
        throw .badValue(
            option: "--id", value: text, reason: "use a number, or a GUID of 32 hexadecimal digits")
    }

    /// A line for the version that was asked for, or for each one that has the ID.
    private func uses(of schema: FetchedSchema, _ response: OrderedJSON) async throws -> [String] {
        var uses = [response]
        if command.has("id") {
            let path = SchemaID.number(schema.id).path + ["versions"]
            uses = try await registry.call("GET", path, flags: ["deleted": withDeleted]).array ?? []
        }
        return uses.map { use in
            let state = use["deleted"]?.boolean == true ? ", deleted" : ""
            return "version \(use["version"]?.int32 ?? 0) of \(use["subject"]?.text ?? "")\(state)"
        }
    }
}
