import Base
internal import ClusterBackup
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import RecordFormat
internal import Schemas
import SystemIO
internal import TextFormats

/// `dmq schema take-over`.
struct RegistryTakeOver {
    let command: ParsedCommand
    let client: Client

    static let description = CommandDescription(
        name: "take-over", summary: "Makes dmq the only writer of the topic _schemas of another registry.",
        options: [
            CommandOption(
                "group", .text, placeholder: "GROUP", default: "schema-registry",
                summary: "the group in which the other registry elects its writer"),
            CommandOption(
                "force", .flag, summary: "also if that group has members, or records would not be served"),
            CommandOption("dry-run", .flag, summary: "only load all schemas, and say what would change"),
            CommandOption(
                "level", .choice(CompatibilityLevel.allCases.map(\.rawValue)), placeholder: "LEVEL",
                summary: "the compatibility level of subjects without their own"),
        ] + OtherRegistry.options,
        examples: [
            CommandExample(
                "dmq schema take-over --dry-run --compare http://localhost:8081",
                "while the other registry runs"),
            CommandExample("dmq schema take-over --level FULL", "after it has stopped"),
        ],
        notes: ["Until then dmq serves the schemas read-only. To undo it: \(undoing)"])

    private static let undoing =
        "dmq config set --topic \(SchemaTopic.name) \(SchemaTopic.writerSetting)=external"
    private var topic: String { SchemaTopic.name }
    /// Each step has the whole `--timeout`, because loading and comparing can take longer.
    private var admin: Admin { Admin(client) }

    func run(_ output: Output) async throws {
        let other = try OtherRegistry(command)
        try await other?.checkIsNot(RegistryCaller(client))
        let partitionCount = try await partitionCount()
        let setting = SchemaTopic.writerSetting
        let writer = try await admin.describeSettings(of: .topic(topic), names: [setting]).first?.value
        let wasOwned = SchemaTopic.isOwned(topic, settings: [setting: writer ?? ""])
        let report = try await review().map { try TakeOverReport($0, other) }
        if !command.flag("json") {
            for line in report?.lines ?? [] { try output.line(line) }
            try output.flush()
        }
        let obstacle = try await obstacle(report, partitionCount, wasOwned: wasOwned)
        if obstacle == nil, !wasOwned { try await takeOver(after: report?.review.levelRecord) }
        if command.flag("json") {
            try output.json { json in
                json.field("topic", topic)
                json.field("changed", obstacle == nil && !wasOwned && !command.isDryRun)
                json.field("undo", Self.undoing)
                report?.write(to: &json)
            }
            try output.flush()
        }
        if let obstacle { throw CommandFailure(obstacle) }
        if command.flag("json") { return }
        if wasOwned { return try output.line("dmq writes \(topic) already") }
        let verb = command.isDryRun ? "could" : "can"
        try output.line(
            "topic \(topic) \(command.outcome("taken over")): the other registry \(verb) no longer write it")
        try output.line("to undo this: \(Self.undoing)")
    }

    private func partitionCount() async throws -> Int {
        switch try await admin.describeTopics([topic])[topic] {
        case .success(let found): return found.partitions.count
        case .failure(let error) where error.code != .unknownTopicOrPartition: throw error
        default:
            throw CommandFailure("there is no topic \(topic) to take over; the first registration creates it")
        }
    }

    /// Nil if the user may not read the topic, which the take-over itself does not need.
    private func review() async throws -> RegistryReview? {
        var state = RegistryState()
        do {
            try await SchemaTopic.read(with: client) { batch in
                try state.replay([UInt8](copying: batch.bytes))
                return true
            }
        } catch let error as ClientError where error.code == .topicAuthorizationFailed {
            let problem = "the schemas cannot be checked without the permission Read on \(topic)"
            if command.isDryRun || command.has("compare") || command.has("level") {
                throw CommandFailure(problem)
            }
            try StandardStream.error.write("warning: \(problem); dmq schema config shows the level\n")
            return nil
        }
        return try RegistryReview(
            state, choosing: command.textIfGiven("level").flatMap(CompatibilityLevel.init))
    }

    private func obstacle(_ report: TakeOverReport?, _ partitionCount: Int, wasOwned: Bool) async throws
        -> String?
    {
        if let count = report?.count(of: .different), count > 0 {
            return "the comparison has found \(counted(count, "difference")); nothing was changed"
        }
        if wasOwned, report?.review.levelRecord != nil {
            return "dmq writes \(topic) already, so the level was not changed; use dmq schema config --level"
        }
        if wasOwned || command.flag("force") { return nil }
        var dangers: [String] = []
        if partitionCount > 1 {
            dangers.append(
                "\(topic) has \(partitionCount) partitions, and dmq would miss schemas beyond the first")
        }
        if let count = report?.count(of: .lost), count > 0 {
            dangers.append("dmq would not serve \(counted(count, "record")) of \(topic)")
        }
        // A registry that is compared has to run.
        let group = command.text("group")
        let members = command.has("compare") ? [] : try await admin.describeGroup(group).members
        if let first = members.first {
            dangers.append(
                "the group \(group) has \(counted(members.count, "member")), so a registry still runs "
                    + "at \(first.host): stop it first")
        }
        return dangers.isEmpty ? nil : dangers.joined(separator: "; ") + "; add --force if you mean it"
    }

    /// The level is written first, so that no registration meets another one.
    private func takeOver(after levelRecord: Record?) async throws {
        try await claimTopic(onlyValidates: true)
        if command.isDryRun { return }
        if let levelRecord {
            let producer = try Producer(client)
            _ = try await producer.send(
                topic: topic, partition: 0, key: levelRecord.key, value: levelRecord.value)
            try await producer.close()
        }
        try await claimTopic(onlyValidates: false)
    }

    private func claimTopic(onlyValidates: Bool) async throws {
        try await admin.alterSettings(
            of: .topic(topic), SchemaTopic.ownSettings.map { ($0.key, .set($0.value)) },
            onlyValidates: onlyValidates)
    }
}
