import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import KafkaProtocol
import RecordFormat
internal import Settings

/// Says how many records a change of settings would delete, and at a terminal asks before it is made.
enum RetentionWarning {
    /// A default may concern thousands of topics.
    private static let lineLimit = 20

    /// - Parameter resources: topics, or one other resource.
    /// - Throws: if the change is not confirmed.
    static func confirm(
        _ changes: [(name: String, change: ConfigChange)], of resources: [ConfigResource],
        _ command: ParsedCommand, _ client: Client
    ) async throws {
        if try await preview(changes, of: resources, command, client) { try Confirmation.ask() }
    }

    /// - Returns: whether the user must be asked before the change.
    static func preview(
        _ changes: [(name: String, change: ConfigChange)], of resources: [ConfigResource],
        _ command: ParsedCommand, _ client: Client
    ) async throws -> Bool {
        let values: [(name: String, value: String?)] = changes.filter { RemovalPolicy.dependsOn($0.name) }.map
        {
            if case .set(let value) = $0.change { ($0.name, value) } else { ($0.name, nil) }
        }
        if values.isEmpty { return false }
        let admin = Admin(client, command)
        guard command.isDryRun || Confirmation.isWanted(command) else {
            // A script gets the counts for its log, and does not depend on them.
            _ = try? await show(changes, values, of: resources, admin.counting(for: command))
            return false
        }
        return try await show(changes, values, of: resources, admin) && !command.isDryRun
    }

    /// - Returns: whether any records may be deleted.
    private static func show(
        _ changes: [(name: String, change: ConfigChange)], _ values: [(name: String, value: String?)],
        of resources: [ConfigResource], _ admin: Admin
    ) async throws -> Bool {
        var (scope, names) = (ProposedSettings.Scope.topic, [String]())
        for resource in resources {
            do { try await admin.alterSettings(of: resource, changes, onlyValidates: true) } catch {
                // The change itself will report the refusal.
                if error.code != nil, !error.isRetriable { continue }
                throw error
            }
            if case .topic(let name) = resource { names.append(name) }
            if case .broker(let id) = resource { scope = .broker(id) }
        }
        if scope == .topic, names.isEmpty { return false }
        let described = try await admin.describeTopics(scope == .topic ? names : nil)
        let topics = described.values.compactMap { try? $0.get() }.sorted { $0.name < $1.name }
        let reports = await admin.leaderReports(of: topics, question: [ProposedSettings(scope, values).field])
        var lines = names.filter { (try? described[$0]?.get()) == nil }.map {
            "topic \($0): its records cannot be counted, and may be deleted"
        }
        var total = EndangeredRecords()
        for topic in topics {
            var records = EndangeredRecords()
            for partition in topic.partitions {
                let fields = reports[TopicPartition(topic: topic.name, partition: partition.partition)]
                records.add(fields.flatMap { EndangeredRecords($0) })
                total.add(fields.flatMap { EndangeredRecords($0) })
            }
            if records != EndangeredRecords() { lines.append("topic \(topic.name): \(text(records))") }
        }
        for line in lines.prefix(lineLimit) { Terminal.complain(line) }
        if lines.count > lineLimit { Terminal.complain("in all \(lines.count) topics: \(text(total))") }
        var reachesLosses = false
        if values.contains(where: { RemovalPolicy.limitsAge($0.name) }) {
            reachesLosses = await showLosses(of: topics.map(\.name), admin)
        }
        return !lines.isEmpty || reachesLosses
    }

    /// The limit of age also removes set-aside records, of which the leaders know nothing.
    /// - Returns: whether any of the topics has lost records that are not restored.
    private static func showLosses(of topics: [String], _ admin: Admin) async -> Bool {
        // The bounds spare the whole log of a volume that has returned.
        let losses = await RecordCount.losses(admin) {
            $0.stage != .restored && $0.entry.reason != "second-log"
        }
        var counts = NameDictionary<Int64>()
        for (partition, count) in losses where count > 0 {
            counts[partition.topic] = (counts[partition.topic] ?? 0) + count
        }
        let affected = topics.filter { counts[$0] != nil }
        for topic in affected.prefix(lineLimit) {
            Terminal.complain(
                "topic \(topic): its retention also limits the age of "
                    + "\(counted(counts[topic] ?? 0, "set-aside record")); dmq set-aside restore saves them")
        }
        return !affected.isEmpty
    }

    private static func text(_ records: EndangeredRecords) -> String {
        var parts: [String] = []
        if records.deletedCount > 0 {
            parts.append("this deletes \(counted(records.deletedCount, "record"))")
        }
        if records.compactedCount > 0 {
            parts.append(
                "of \(counted(records.compactedCount, "record")) only the latest for each key will stay")
        }
        if records.uncountedPartitions > 0 {
            let partitions = counted(records.uncountedPartitions, "partition")
            parts.append("the records of \(partitions) cannot be counted, and may be deleted")
        }
        return parts.joined(separator: "; ")
    }
}
