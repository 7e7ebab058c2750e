internal import ClusterTools
internal import CommandLineKit
import DMQClient
import RecordFormat
internal import TextFormats

/// `dmq schema take-over`.
enum RegistryTakeOver {
    static let description = CommandDescription(
        name: "take-over", summary: "Makes dmq the only writer of the topic _schemas of another registry.",
        options: [
            CommandOption(
                "group", .text, placeholder: "GROUP", default: "schema-registry",
                summary: "the group in which the other registry elects its writer"),
            CommandOption(
                "force", .flag, summary: "also if that group has members, or the topic has several partitions"
            ),
            CommandOption("dry-run", .flag, summary: "only check whether it is possible"),
        ], examples: [CommandExample("dmq schema take-over", "after the other registry has stopped")],
        notes: ["Until then dmq serves the schemas read-only. To undo it: \(undoing)"])

    private static let topic = SchemaTopic.name
    private static let undoing = "dmq config set --topic \(topic) \(SchemaTopic.writerSetting)=external"

    static func run(_ command: ParsedCommand, _ admin: Admin, _ output: Output) async throws {
        let partitionCount = try await partitionCount(admin)
        let setting = SchemaTopic.writerSetting
        let writer = try await admin.describeSettings(of: .topic(topic), names: [setting]).first?.value
        let wasOwned = SchemaTopic.isOwned(topic, settings: [setting: writer ?? ""])
        if !wasOwned {
            if !command.flag("force") {
                try await checkSafety(partitionCount, group: command.text("group"), admin)
            }
            try await admin.alterSettings(
                of: .topic(topic), SchemaTopic.ownSettings.map { ($0.key, .set($0.value)) },
                onlyValidates: command.isDryRun)
        }
        if command.flag("json") {
            return try output.json { json in
                json.field("topic", topic)
                json.field("changed", !wasOwned && !command.isDryRun)
                json.field("undo", undoing)
            }
        }
        if wasOwned { return try output.line("dmq writes \(topic) already") }
        let verb = command.isDryRun ? "could" : "can"
        try output.line(
            "topic \(topic) \(command.outcome("taken over")): the other registry \(verb) no longer write it")
        try output.line("to undo this: \(undoing)")
    }

    private static func partitionCount(_ admin: Admin) async throws -> Int {
        switch try await admin.describeTopics([topic])[topic] {
        case .success(let found): return found.partitions.count
        case .failure(let error) where error.code != .unknownTopicOrPartition: throw error
        default:
            throw CommandFailure("there is no topic \(topic) to take over; the first registration creates it")
        }
    }

    private static func checkSafety(_ partitionCount: Int, group: String, _ admin: Admin) async throws {
        var dangers: [String] = []
        if partitionCount > 1 {
            dangers.append(
                "\(topic) has \(partitionCount) partitions, and dmq would miss schemas beyond the first"
            )
        }
        let members = try await admin.describeGroup(group).members
        if let first = members.first {
            dangers.append(
                "the group \(group) has \(counted(members.count, "member")), so a registry still runs "
                    + "at \(first.host): stop it first")
        }
        if !dangers.isEmpty {
            throw CommandFailure(dangers.joined(separator: "; ") + "; add --force if you mean it")
        }
    }
}
