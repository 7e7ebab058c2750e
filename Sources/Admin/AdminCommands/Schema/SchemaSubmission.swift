internal import CommandLineKit
internal import CommandSupport
internal import SchemaFormat
internal import Schemas
internal import TextFormats

/// `dmq schema check` and `dmq schema register`.
struct SchemaSubmission {
    private static let options =
        [
            CommandOption(
                "file", .text, placeholder: "FILE", summary: "read this instead of the standard input")
        ] + SchemaFile.options

    static let checkDescription = CommandDescription(
        name: "check", summary: "Tells whether a schema is valid, and compatible with a subject.",
        options: options + [VersionChoice.option("version", "only with this version [as the level demands]")],
        arguments: SchemaCommand.subject,
        examples: [CommandExample("dmq schema check orders-value --file order.avsc", "before a release")],
        notes: ["The exit status is 0 if it is, also for a subject without versions, and 1 otherwise."])

    static let registerDescription = CommandDescription(
        name: "register", summary: "Adds a schema to a subject, unless the subject has it already.",
        options: options + [DryRun.option], arguments: SchemaCommand.subject,
        examples: [
            CommandExample("dmq schema register orders-value --file order.avsc", "for the values of orders"),
            CommandExample(
                "dmq schema register bills-value --file bill.proto --reference money.proto=money:1",
                "with an import"),
        ])

    private let command: ParsedCommand
    private let registry: RegistryCaller
    private let output: Output
    private let file: SchemaFile

    init(_ command: ParsedCommand, _ registry: RegistryCaller, _ output: Output) async throws {
        self.command = command
        self.registry = registry
        self.output = output
        file = try await SchemaFile(command, registry)
    }

    private var subject: String { command.arguments[0] }
    private var versionsPath: [String] { ["subjects", subject, "versions"] }
    private var flags: KeyValuePairs<String, Bool> {
        ["normalize": command.flag("normalize"), "verbose": true]
    }
    private var body: [UInt8] {
        var json = JSONText()
        json.object { file.source.write(to: &$0) }
        return json.bytes
    }

    /// - Returns: whether the schema is compatible.
    func check() async throws -> Bool {
        let reasons = try await incompatibilities(with: VersionChoice(command, "version"))
        if command.flag("json") {
            try output.json { json in
                json.field("subject", subject)
                json.field("compatible", reasons.isEmpty)
                json.array("reasons") { json in for reason in reasons { json.value(reason) } }
            }
        } else if !reasons.isEmpty {
            try output.line("\(file.name) does not fit \(subject):")
            for reason in reasons { try output.line("  \(reason)") }
        } else if try await registry.call("GET", versionsPath, tolerating: [.subjectNotFound]) == nil {
            // A misspelled subject would otherwise pass unnoticed.
            try output.line("\(file.name) is valid; \(subject) has no version to compare it with")
        } else {
            try output.line("\(file.name) is compatible with \(subject)")
        }
        return reasons.isEmpty
    }

    private func incompatibilities(with version: VersionChoice?) async throws -> [String] {
        var path = ["compatibility"] + versionsPath
        if let version { path.append("\(version)") }
        let verdict = try await registry.call("POST", path, flags: flags, body: body)
        return verdict["messages"]?.array?.compactMap(\.text) ?? []
    }

    /// - Returns: whether the schema is accepted.
    func register() async throws -> Bool {
        do {
            let known = try await registry.call(
                "POST", ["subjects", subject], flags: flags, body: body,
                tolerating: [.subjectNotFound, .schemaNotFound])
            if let known {
                try report(RegisteredVersion(known), isNew: false)
            } else if command.isDryRun {
                let reasons = try await obstacles()
                if !reasons.isEmpty { return refuse(reasons) }
                try report(nil, isNew: true)
            } else {
                let added = try await registry.call("POST", versionsPath, flags: flags, body: body)
                try report(RegisteredVersion(added), isNew: true)
            }
            return true
        } catch let refusal as RegistryCaller.Refusal {
            return refuse(refusal.description.split(separator: "\n").map(String.init))
        }
    }

    /// The reasons for which the registry would refuse a new version.
    private func obstacles() async throws -> [String] {
        let mode = try await registry.call("GET", ["mode", subject], flags: ["defaultToGlobal": true])[
            "mode"]?.text
        if let mode, mode != RegistryMode.readWrite.rawValue { return ["\(subject) has the mode \(mode)"] }
        return try await incompatibilities(with: nil)
    }

    private func refuse(_ reasons: [String]) -> Bool {
        for reason in reasons { Terminal.complain("\(file.name): \(reason)") }
        return false
    }

    /// - Parameter version: nil if a dry run has not added it.
    private func report(_ version: RegisteredVersion?, isNew: Bool) throws {
        let type = file.source.type.rawValue
        if command.flag("json") {
            return try output.json { json in
                json.field("subject", subject)
                json.field("version", version?.number)
                json.field("id", version?.schema.id)
                json.field("guid", version?.guid)
                json.field("schemaType", type)
                json.field("new", isNew)
            }
        }
        guard let version else {
            return try output.line("a new version of \(subject) would be registered: \(type)")
        }
        try output.line(
            "\(version) \(isNew ? "registered" : "exists already"): \(type), ID \(version.schema.id)")
    }
}
