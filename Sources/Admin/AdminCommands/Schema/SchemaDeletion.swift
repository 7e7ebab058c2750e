internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
internal import Schemas
internal import TextFormats

/// `dmq schema delete`.
///
/// The client repeats a call whose connection has failed. So the command finds the numbers first, lest
/// `latest` delete two versions, and then takes "deleted already" as success.
enum SchemaDeletion {
    static let description = CommandDescription(
        name: "delete", summary: "Deletes a subject or a version softly, so that its records stay readable.",
        options: [
            VersionChoice.option("version", "only this version [all]"),
            CommandOption(
                "permanent", .flag, summary: "remove what is soft-deleted; records can become unreadable"),
            DryRun.option, Confirmation.option,
        ], arguments: SchemaCommand.subject,
        examples: [CommandExample("dmq schema delete orders-value --version latest", "takes a version back")],
        notes: ["A dry run does not look at the mode, or for schemas that refer to the versions."])

    static func run(_ command: ParsedCommand, _ registry: RegistryCaller, _ output: Output) async throws {
        let (subject, isPermanent) = (command.arguments[0], command.flag("permanent"))
        let choice = try VersionChoice(command, "version")
        // The latest version is a deleted one only if all are.
        let version = try await registry.version(choice ?? .latest, of: subject, withDeleted: true)
        let name = choice == nil ? "subject \(version.subject)" : "\(version)"
        guard version.isDeleted == isPermanent else {
            throw CommandFailure(
                isPermanent
                    ? "\(name) is not soft-deleted; delete it without --permanent first"
                    : "\(name) is soft-deleted already; --permanent removes it for good")
        }
        var path = ["subjects", subject]
        var numbers = [version.number]
        if choice == nil {
            numbers = try await registry.versionNumbers(of: subject, withDeleted: isPermanent)
        } else {
            path += ["versions", "\(version.number)"]
        }
        if !command.isDryRun {
            if isPermanent {
                let effect = "this deletes \(name) for good; records that use it can become unreadable"
                try Confirmation.require(.named, command, effect: [effect])
            }
            try await registry.call(
                "DELETE", path, flags: ["permanent": isPermanent],
                tolerating: [.subjectSoftDeleted, .versionSoftDeleted, .subjectNotFound, .versionNotFound])
        }
        if command.flag("json") {
            return try output.json { json in
                json.field("subject", version.subject)
                json.array("versions") { json in for number in numbers { json.value(number) } }
                json.field("permanent", isPermanent)
                json.field("deleted", !command.isDryRun)
            }
        }
        let extent = choice == nil ? " with \(counted(numbers.count, "version"))" : ""
        try output.line(
            "\(name)\(extent) \(command.outcome(isPermanent ? "deleted for good" : "soft-deleted"))")
    }
}
