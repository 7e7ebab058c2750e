import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
@_spi(Commands) import DMQClient
internal import KafkaProtocol
import RecordFormat
internal import Settings

/// Says how many records a change of settings would delete, and requires consent to their loss.
enum RetentionWarning {
    /// A default may concern thousands of topics.
    private static let lineLimit = 20
    private static let topicsPerRequest = 500

    /// - Parameter resources: topics, or one other resource.
    /// - Throws: if the change is not confirmed.
    static func confirm(
        _ changes: [(name: String, change: ConfigChange)], of resources: [ConfigResource],
        _ command: ParsedCommand, _ client: Client
    ) async throws {
        guard try await preview(changes, of: resources, command, client) else { return }
        try Confirmation.require(.unnamed, command)
    }

    /// - Returns: whether the change needs consent.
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
        if command.flag(Confirmation.option.name), !command.isDryRun {
            // The counts are only for the log, so the change does not depend on them.
            _ = try? await show(changes, values, of: resources, command, admin.counting(for: command))
            return false
        }
        return try await show(changes, values, of: resources, command, admin) && !command.isDryRun
    }

    /// - Returns: whether any records may be deleted.
    private static func show(
        _ changes: [(name: String, change: ConfigChange)], _ values: [(name: String, value: String?)],
        of resources: [ConfigResource], _ command: ParsedCommand, _ admin: Admin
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
        let unseen = names.filter { (try? described[$0]?.get()) == nil }
        let atRisk = await topicsAtRisk(topics.map(\.name) + unseen, from: values, scope, admin)
        // Brokers may differ in their defaults, so the leaders are asked in any case.
        let reports = await (atRisk.isEmpty ? admin.counting(for: command) : admin).leaderReports(
            of: topics, question: [ProposedSettings(scope, values).field])
        var lines = unseen.filter(atRisk.contains).map {
            "topic \($0): its records cannot be counted, and may be deleted"
        }
        var total = EndangeredRecords()
        for topic in topics {
            var records = EndangeredRecords()
            for partition in topic.partitions {
                let fields = reports[TopicPartition(topic: topic.name, partition: partition.partition)]
                let report = fields.flatMap { EndangeredRecords($0) }
                guard report != nil || atRisk.contains(topic.name) else { continue }
                records.add(report)
                total.add(report)
            }
            if records != EndangeredRecords() { lines.append("topic \(topic.name): \(text(records))") }
        }
        for line in lines.prefix(lineLimit) { Terminal.complain(line) }
        if lines.count > lineLimit { Terminal.complain("in all \(lines.count) topics: \(text(total))") }
        var reachesLosses = false
        if !atRisk.isEmpty, values.contains(where: { RemovalPolicy.limitsAge($0.name) }) {
            reachesLosses = await showLosses(of: topics.map(\.name).filter(atRisk.contains), admin)
        }
        return !lines.isEmpty || reachesLosses
    }

    /// The topics that may keep less with the new values. The other topics need no counts, which Kafka and
    /// partitions without a leader cannot give.
    private static func topicsAtRisk(
        _ topics: [String], from values: [(name: String, value: String?)], _ scope: ProposedSettings.Scope,
        _ admin: Admin
    ) async -> Set<String> {
        func mayRemoveMore(_ entries: [ConfigEntry]) -> Bool {
            values.contains { name, value in
                let entry = entries.first { $0.name == RemovalPolicy.topicSetting(name)?.name }
                // No default reaches a topic with a value of its own.
                if scope != .topic, entry?.source == "DYNAMIC_TOPIC_CONFIG" { return false }
                // The broker that describes a topic may have other defaults than the broker that is changed.
                let isComparable = scope == .topic || scope == .broker(nil)
                return RemovalPolicy.mayRemoveMore(name, value, than: isComparable ? entry?.value : nil)
            }
        }
        guard mayRemoveMore([]) else { return [] }
        var atRisk = Set(topics)
        for portion in topics.portions(ofAtMost: topicsPerRequest, weight: { _ in 1 }) {
            let described = (try? await admin.describeSettings(ofTopics: portion)) ?? []
            for case (let topic, .success(let entries)) in described where !mayRemoveMore(entries) {
                atRisk.remove(topic)
            }
        }
        return atRisk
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
