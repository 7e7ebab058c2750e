internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import KafkaProtocol
import RecordFormat

/// `dmq topic delete`.
enum TopicDeletion {
    static let description = CommandDescription(
        name: "delete", summary: "Deletes topics with all their records.",
        options: [
            CommandOption("if-exists", .flag, summary: "a missing topic is not an error"),
            DryRun.option, InternalTopics.force, Confirmation.option,
        ], arguments: TopicCommand.names)

    /// - Returns: whether all topics were deleted.
    static func run(_ command: ParsedCommand, _ admin: Admin, _ output: Output) async throws -> Bool {
        try await InternalTopics.check(command.arguments, command, admin)
        if command.isDryRun { try await ProtectedTopics.check(command.arguments, "delete it", admin) }
        let counts = await RecordCount.ofTopics(command.arguments, admin, command)
        let results =
            command.isDryRun
            ? try await admin.describeTopics(command.arguments).mapValues { $0.map { _ in } }
            : try await admin.deleteTopics(command.arguments).mapValues { $0.map { _ in } }
        let kept = (try? await admin.listDeletedTopics()) ?? []
        var isClean = true
        for name in command.arguments {
            switch results[name] {
            case .success:
                let end = kept.first { $0.name == name }?.purgeTime
                if command.flag("json") {
                    try output.json {
                        $0.field("topic", name)
                        $0.field("deleted", !command.isDryRun)
                        if let end { $0.field("keptUntil", end.rawValue) }
                        counts[name]?.write(to: &$0)
                    }
                } else {
                    let hint = end.map {
                        "; dmq topic undelete brings it back until \(DeletedTopics.text($0))"
                    }
                    let outcome = command.outcome("deleted") + (counts[name]?.text ?? "")
                    try output.line("topic \(name) \(outcome)\(hint ?? "")")
                }
            case .failure(let error):
                if error.code == .unknownTopicOrPartition && command.flag("if-exists") { continue }
                Terminal.complain("\(error)")
                isClean = false
            case nil:
                Terminal.complain("topic \(name) is missing in the broker's response")
                isClean = false
            }
        }
        return isClean
    }
}
