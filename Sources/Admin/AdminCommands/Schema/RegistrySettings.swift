internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
internal import SchemaFormat
internal import Schemas
internal import TextFormats

/// `dmq schema config`.
struct RegistrySettings {
    let command: ParsedCommand
    let registry: RegistryCaller

    static let description = CommandDescription(
        name: "config", summary: "Shows or sets the compatibility level, the policy and the mode.",
        options: [
            CommandOption(
                "level", aliases: ["compatibility"], .choice(levels), placeholder: "LEVEL",
                summary: "what a new version must be compatible with: \(levels.joined(separator: ", "))"),
            CommandOption(
                "policy", .choice(["STRICT", "LENIENT"]),
                summary: "LENIENT lets a JSON Schema add and remove optional properties"),
            CommandOption(
                "mode", .choice(modes), placeholder: "MODE",
                summary: "which changes are accepted: \(modes.joined(separator: ", "))"),
            CommandOption("force", .flag, summary: "set the mode IMPORT although there are schemas"),
            CommandOption(
                "reset", .flag, summary: "remove all settings; a subject then follows the registry's"),
            DryRun.option,
        ], arguments: CommandArguments("SUBJECT", count: 0...1, "a subject; none for the whole registry"),
        examples: [
            CommandExample("dmq schema config orders-value", "the settings that apply to a subject"),
            CommandExample(
                "dmq schema config --level FULL_TRANSITIVE", "for subjects without their own level"),
        ])

    private static let levels = CompatibilityLevel.allCases.map(\.rawValue)
    private static let modes = RegistryMode.allCases.map(\.rawValue)

    private struct Values {
        var level = CompatibilityLevel.backward.rawValue
        var policy = CompatibilityPolicy.strict.rawValue
        var mode = RegistryMode.readWrite.rawValue
    }

    func run(_ output: Output) async throws {
        for name in ["level", "policy", "mode"] where command.has(name) && command.flag("reset") {
            throw CommandLineError.badValue(
                option: "--\(name)", value: command.text(name), reason: "--reset is given as well")
        }
        if !command.isDryRun { try await change() }
        let values = command.isDryRun ? try await plannedValues() : try await values(of: command.arguments)
        if command.flag("json") {
            return try output.json { json in
                json.field("subject", command.arguments.first)
                json.field("level", values.level)
                json.field("policy", values.policy)
                json.field("mode", values.mode)
            }
        }
        let name = command.arguments.first.map { "subject \($0)" } ?? "the registry"
        let verb = command.isDryRun ? "would have" : "has"
        try output.line("\(name) \(verb) level \(values.level), policy \(values.policy), mode \(values.mode)")
    }

    /// - Parameter scope: a subject, or nothing for the registry.
    private func values(of scope: [String]) async throws -> Values {
        let settings = try await registry.call("GET", ["config"] + scope, flags: ["defaultToGlobal": true])
        let mode = try await registry.call("GET", ["mode"] + scope, flags: ["defaultToGlobal": true])
        let standard = Values()
        return Values(
            level: settings["compatibilityLevel"]?.text ?? standard.level,
            policy: settings["compatibilityPolicy"]?.text ?? standard.policy,
            mode: mode["mode"]?.text ?? standard.mode)
    }

    private func plannedValues() async throws -> Values {
        if command.flag("reset") { return command.arguments.isEmpty ? Values() : try await values(of: []) }
        let now = try await values(of: command.arguments)
        return Values(
            level: command.textIfGiven("level") ?? now.level,
            policy: command.textIfGiven("policy") ?? now.policy,
            mode: command.textIfGiven("mode") ?? now.mode)
    }

    /// A read-only mode also protects the other settings, so it ends before they change and begins after.
    private func change() async throws {
        if command.flag("reset") {
            for kind in ["mode", "config"] {
                try await registry.call("DELETE", [kind] + command.arguments, tolerating: [.subjectNotFound])
            }
        }
        let mode = command.textIfGiven("mode").flatMap { RegistryMode(rawValue: $0) }
        let locks = mode == .readOnly || mode == .readOnlyOverride
        if let mode, !locks { try await setMode(mode) }
        if command.has("level") || command.has("policy") {
            var body = JSONText()
            body.object { json in
                if let level = command.textIfGiven("level") { json.field("compatibility", level) }
                if let policy = command.textIfGiven("policy") { json.field("compatibilityPolicy", policy) }
            }
            try await registry.call("PUT", ["config"] + command.arguments, body: body.bytes)
        }
        if let mode, locks { try await setMode(mode) }
    }

    private func setMode(_ mode: RegistryMode) async throws {
        var body = JSONText()
        body.object { $0.field("mode", mode.rawValue) }
        do {
            try await registry.call(
                "PUT", ["mode"] + command.arguments, flags: ["force": command.flag("force")], body: body.bytes
            )
        } catch let refusal as RegistryCaller.Refusal {
            throw CommandFailure(refusal.description.replacing("force=true", with: "--force"))
        }
    }
}
