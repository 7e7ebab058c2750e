import Base
internal import ClusterTools
import RecordFormat
internal import Settings

/// The part of a backup that a restore writes, under the names that it gets.
struct RestoreSelection {
    let commits: [BackupContent.Commit]
    private let topics: [BackupContent.Topic]
    private let options: RestoreRun.Options
    /// The settings for all brokers, if they are restored.
    private let brokerSettings: [BackupContent.ChangedSetting]
    /// Topics that get records back which their cluster had deleted.
    private var topicsWithDeletedRecords = NameSet()

    /// - Throws: if the options do not fit the backup.
    init(_ content: BackupContent, _ options: RestoreRun.Options) throws {
        self.options = options
        brokerSettings = options.isWhole ? content.brokerSettings : []
        let chosen = try content.topics(in: TopicChoice(options.topics))
        guard let pattern = options.newName else {
            topics = chosen
            commits = content.commits
            for topic in chosen where options.includesDeletedRecords {
                if topic.partitions.contains(where: { $0.start ?? .zero > .zero }) {
                    topicsWithDeletedRecords.insert(topic.name)
                }
            }
            return
        }
        // A registry reads only the topic with this name.
        let renamed = chosen.filter { $0.name != SchemaTopic.name }
        if renamed.isEmpty {
            throw CommandFailure("--to has no topic to write; \(SchemaTopic.name) keeps its name")
        }
        if renamed.count > 1, !pattern.contains("*") {
            throw CommandFailure(
                "--to names one topic, but \(renamed.count) are chosen; choose one with --topic, or give a "
                    + "pattern such as '*-restored'")
        }
        let copies = renamed.map { Self.copy(of: $0, named: pattern) }
        if copies.contains(where: { $0.name == SchemaTopic.name }) {
            throw CommandFailure("--to cannot name \(SchemaTopic.name), which belongs to the schema registry")
        }
        if let copy = copies.first(where: { InternalTopic(name: $0.name) != nil }) {
            throw CommandFailure("--to cannot name \(copy.name), which is internal")
        }
        var names: NameDictionary<String> = [:]
        for (topic, copy) in zip(renamed, copies) { names[topic.name] = copy.name }
        topics = chosen.filter { $0.name == SchemaTopic.name } + copies
        commits = content.commits.compactMap { commit in
            guard let name = names[commit.partition.topic] else { return nil }
            var moved = commit
            moved.partition = TopicPartition(topic: name, partition: commit.partition.partition)
            return moved
        }
    }

    /// A copy is there to be read and then deleted. The original's retention would remove old records at
    /// once, its protection would prevent the deletion, and its schemas belong to subjects with its name.
    private static func copy(of topic: BackupContent.Topic, named pattern: String) -> BackupContent.Topic {
        var copy = topic
        copy.originalName = topic.name
        copy.name = pattern.split(separator: "*", omittingEmptySubsequences: false).joined(
            separator: topic.name)
        let limits = [TopicSettings.retentionMilliseconds.name, TopicSettings.retentionBytes.name]
        let dropped = [
            TopicSettings.isProtected.name, TopicSettings.keyValidation.name,
            TopicSettings.valueValidation.name,
        ]
        copy.settings.removeAll { limits.contains($0.name) || dropped.contains($0.name) }
        copy.settings += limits.map { .init(name: $0, value: "-1") }
        return copy
    }

    /// The topics, with the numbers of the records that are restored. Only partitions that leave out records
    /// before their log start offset have a `start`. Topics that are known to be damaged are left out, unless
    /// the options allow gaps.
    func restorableTopics(_ folder: BackupFolder, complain: (String) -> Void) throws -> [BackupContent.Topic]
    {
        try topics.compactMap { topic in
            if topic.name == SchemaTopic.name, !options.includesSchemas { return topic }
            var result = topic
            var found: [PartitionCheck.Gap] = []
            for (number, partition) in topic.partitions.enumerated() {
                let (part, gaps) = try restorable(topic, partition, folder)
                result.partitions[number] = part
                if !gaps.isEmpty { try folder.requireUnchanged(topic) }
                for gap in gaps { complain("\(topic.name)-\(number) lacks \(gap)") }
                found += gaps
            }
            guard !found.isEmpty, !options.allowsIncomplete else { return result }
            let advice = Self.advice(isArchived: found.allSatisfy { $0.isArchived })
            complain("\(topic.name) is not restored: \(advice)")
            return nil
        }
    }

    /// The settings with which a topic keeps in the target what it kept in its own cluster.
    /// - Returns: also a note for the operator, if the topic gets settings that it did not have.
    func settings(of topic: BackupContent.Topic, in target: RestoreTarget)
        -> ([BackupContent.ChangedSetting], note: String?)
    {
        func values(_ settings: [BackupContent.ChangedSetting]) -> [String: String] {
            Dictionary(settings.map { ($0.name, $0.value) }) { first, _ in first }
        }
        var (own, inherited) = (topic.settings, topic.inherited)
        var reason = "the backup does not have the retention that was in force"
        if topicsWithDeletedRecords.contains(topic.name) {
            let limits = [TopicSettings.retentionMilliseconds.name, TopicSettings.retentionBytes.name]
            own.removeAll { limits.contains($0.name) }
            inherited?.removeAll { limits.contains($0.name) }
            reason = "retention could remove the deleted records again"
        }
        let known = values(own + (inherited ?? []))
        let added = target.settingsNeeded(
            for: TopicRetention.unlimited.overridden(by: known), later: brokerSettings
        )
        .filter { setting in !own.contains { $0.name == setting.name } }
        let guessed = added.filter { known[$0.name] == nil }.map { "\($0.name)=\($0.value)" }
        let note = "\(topic.name) gets \(guessed.joined(separator: " and ")), because \(reason)"
        return (own + added, guessed.isEmpty ? nil : note)
    }

    static func advice(isArchived: Bool) -> String {
        isArchived
            ? "pieces of its backup are archived; the same command continues once they are back"
            : "its backup is damaged; --incomplete restores the intact records"
    }

    /// - Returns: also the gaps in the records that are restored, as far as they are known.
    private func restorable(
        _ topic: BackupContent.Topic, _ stored: BackupContent.Partition, _ folder: BackupFolder
    ) throws -> (BackupContent.Partition, [PartitionCheck.Gap]) {
        let start = options.includesDeletedRecords ? .zero : stored.start ?? .zero
        func excludingDeleted(_ partition: BackupContent.Partition) throws -> BackupContent.Partition {
            var result = partition
            let count = start > .zero ? try folder.batches(topic, partition)?.skip(before: start) ?? 0 : 0
            result.recordCount -= count
            if count == 0 { result.start = nil }
            return result
        }
        // Damage that only reading shows is found while the records are written, which reads them once.
        // Half of the schemas would leave the registry read-only, so they are read before.
        let readsFirst = options.allowsIncomplete || topic.name == SchemaTopic.name
        if !readsFirst, try folder.batches(topic, stored)?.lacksBytes != true {
            do { return (try excludingDeleted(stored), []) } catch is BackupDamage {}
        }
        let check = try PartitionCheck(folder, topic, stored)
        var intact = stored
        intact.gaps = check.gaps.map(\.positions)
        intact.recordCount = check.recordCount
        return (try excludingDeleted(intact), check.gaps.filter { $0.offsets.upperBound > start })
    }
}
