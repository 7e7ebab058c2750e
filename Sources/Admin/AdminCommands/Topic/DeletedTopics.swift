internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
@_spi(Commands) import DMQClient
internal import KafkaProtocol
import RecordFormat
internal import TextFormats

/// `dmq topic undelete`, `purge` and `list --deleted`.
struct DeletedTopics {
    static let undeleteDescription = CommandDescription(
        name: "undelete", summary: "Brings deleted topics back, with their settings and groups' offsets.",
        arguments: TopicCommand.names,
        notes: [
            "A topic is kept only if it had a dmq.delete.grace.ms. No other topic can take "
                + "its name meanwhile. A tiered topic comes back with its records in the bucket."
        ])
    static let purgeDescription = CommandDescription(
        name: "purge", summary: "Removes deleted topics for good, which frees their names and space.",
        options: [DryRun.option, Confirmation.option], arguments: TopicCommand.names)

    let command: ParsedCommand
    let admin: Admin
    let output: Output

    static func text(_ time: Timestamp) -> String {
        CalendarTime.text(ofMilliseconds: time.rawValue) ?? "it is purged"
    }

    func list() async throws -> Bool {
        var table = TextTable(columns: [
            ("topic", .left), ("partitions", .right), ("deleted", .left), ("kept until", .left),
        ])
        for topic in try await admin.listDeletedTopics() {
            table.append([
                topic.name, "\(topic.partitionCount)", Self.text(topic.deletionTime),
                Self.text(topic.purgeTime),
            ])
            guard command.flag("json") else { continue }
            try output.json { json in
                json.field("topic", topic.name)
                json.field("id", topic.id.description)
                json.field("partitions", topic.partitionCount)
                json.field("deletedAt", topic.deletionTime.rawValue)
                json.field("keptUntil", topic.purgeTime.rawValue)
            }
        }
        if !command.flag("json") { try output.write(Array(table.shown.utf8)) }
        return true
    }

    func undelete() async throws -> Bool {
        let change = RepeatedChange("topic", "undeleted", command, output)
        let done = try await change.run(on: command.arguments) { try await admin.undeleteTopic($0) }
        await admin.waitUntilKnown(topics: done)
        return done.count == command.arguments.count
    }

    func purge() async throws -> Bool {
        let kept = try await admin.listDeletedTopics()
        var leaders: [String: [Int32]] = [:]
        for topic in kept where command.arguments.contains(topic.name) { leaders[topic.name] = topic.leaders }
        let counts = await RecordCount.ofTopics(leaders: leaders, admin, command)
        var change = RepeatedChange("topic", "purged", command, output, isDryRun: command.isDryRun)
        change.suffix = { counts[$0]?.text ?? "" }
        change.fields = { name, json in counts[name]?.write(to: &json) }
        let done = try await change.run(on: command.arguments) { name in
            guard let topic = kept.first(where: { $0.name == name }) else {
                throw CommandFailure("no deleted topic \(name) is kept; see dmq topic list --deleted")
            }
            if command.isDryRun { return }
            try await LostResponse.tolerate(.unknownTopicID) {
                try await admin.purge(topic)
            } if: {
                // It may have been undeleted instead.
                switch try await admin.describeTopicsAtController([name])[name] {
                case .success(let found): found.id != topic.id
                case .failure(let error): error.code == .unknownTopicOrPartition
                case nil: false
                }
            }
        }
        return done.count == command.arguments.count
    }
}
