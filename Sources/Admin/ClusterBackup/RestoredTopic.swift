import Base
internal import ClusterTools
import DMQClient
import RecordFormat
internal import Settings

/// Creates the topics of a backup, and gives them their settings when all records are written.
///
/// Until then a topic has other settings, so that old records are neither refused nor deleted nor changed
/// before all of them are there. These settings also tell a topic whose restoration was interrupted from
/// others.
struct RestoredTopic {
    enum State: Equatable {
        /// Records are missing; it has the settings for restoring.
        case open
        /// It has as many records as the backup, and settings of its own.
        case done
        /// It has records in tiered storage, as after a restore from the bucket.
        case tiered
        /// Half a sentence with the reason.
        case refused(String)
    }

    let topic: BackupContent.Topic
    private let client: Client

    init(_ topic: BackupContent.Topic, _ client: Client) {
        self.topic = topic
        self.client = client
    }

    private var admin: Admin { Admin(sharingTimeoutOf: client) }

    /// It does not advise deleting the topic, whose records may have no other copy.
    static let conflictAdvice = "restore it under another name with --to NEW-NAME, or to another cluster"

    private static let largestBatchByteCount = 100 << 20

    /// - Parameter timestampLimits: the settings that limit timestamps; Kafka before 3.6 has others.
    private static func temporarySettings(
        _ timestampLimits: [String]
    ) -> [(name: String, value: String)] {
        [
            ("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1"),
            ("compression.type", "producer"), ("message.timestamp.type", "CreateTime"),
            ("max.message.bytes", "\(largestBatchByteCount)"),
        ] + timestampLimits.map { ($0, "\(Int64.max)") }
    }

    /// Whether a topic with these settings of its own is still being restored.
    static func isInterrupted(_ settings: [String: String], _ target: RestoreTarget) -> Bool {
        temporarySettings(target.timestampLimits).allSatisfy { settings[$0.name] == $0.value }
    }

    /// A tiered topic may be larger than the disks, so it uploads and evicts while it is restored.
    private var tieringSettings: [(name: String, value: String)] {
        let names = [
            TopicSettings.remoteStorageEnable.name, "local.retention.ms", "local.retention.bytes",
            "segment.bytes",
        ]
        guard topic.isTiered, !topic.isOn("remote.log.copy.disable") else { return [] }
        return topic.settings.filter { names.contains($0.name) }.map { ($0.name, $0.value) } + [
            ("file.delete.delay.ms", "1000")
        ]
    }

    /// Creates the topic if it is missing.
    /// - Parameter ends: the end offsets of its partitions, nil if it does not exist.
    func prepare(_ ends: [Offset]?, _ target: RestoreTarget, warn: (String) -> Void) async throws -> State {
        let temporary = Self.temporarySettings(target.timestampLimits)
        guard let ends else {
            try await create(target, warn: warn)
            return .open
        }
        let changed = try await changedSettings()
        let isInterrupted = Self.isInterrupted(changed, target)
        let isComplete = ends.map(\.rawValue) == topic.partitions.map(\.recordCount)
        let isTiered =
            changed[TopicSettings.remoteStorageEnable.name].flatMap { Bool(settingText: $0) } == true
        if isTiered, !isInterrupted, !isComplete, ends.contains(where: { $0 > .zero }) { return .tiered }
        guard ends.count == topic.partitions.count else {
            return .refused("it exists with \(ends.count) partitions instead of \(topic.partitions.count)")
        }
        if isInterrupted { return .open }
        if isComplete { return .done }
        guard ends.allSatisfy({ $0 == .zero }) else { return .refused("it exists with other records") }
        // Records may be older than the validation, or than the deletion of their schema.
        let validation: [(name: String, value: String)] = [
            TopicSettings.keyValidation, TopicSettings.valueValidation,
        ]
        .filter { changed[$0.name] != nil }.map { ($0.name, "false") }
        try await admin.alterSettings(
            of: .topic(topic.name),
            (temporary + tieringSettings + validation).map { ($0.name, ConfigChange.set($0.value)) })
        return .open
    }

    private func create(_ target: RestoreTarget, warn: (String) -> Void) async throws {
        func own(_ name: String) -> [(name: String, value: String)] {
            topic.settings.filter { $0.name == name }.map { ($0.name, $0.value) }
        }
        func create(with settings: [(name: String, value: String)], onlyValidates: Bool = false) async throws
        {
            try await target.createTopic(
                topic.name, partitionCount: Int32(topic.partitions.count),
                replicationFactor: topic.replicationFactor, settings: settings, onlyValidates: onlyValidates,
                admin, warn: warn)
        }
        do {
            try await create(with: topic.settings.map { ($0.name, $0.value) }, onlyValidates: true)
        } catch let error as ClientError {
            // A rule for topics would refuse the final settings only when all records are written.
            if error.code == .policyViolation { throw error }
        }
        // The rack decides where the replicas go; set later, it would have them copied.
        let settings =
            Self.temporarySettings(target.timestampLimits) + tieringSettings
            + own(TopicSettings.leaderRack.name)
        let minimum = own(RestoreTarget.minimumSetting)
        do {
            try await create(with: settings)
        } catch let error as ClientError where error.code == .policyViolation && !minimum.isEmpty {
            // Only where a rule asks for it, because a high minimum stops the restore while a broker is away.
            try await create(with: settings + minimum)
        }
    }

    /// Gives the topic the settings of the backup.
    func finish(_ target: RestoreTarget) async throws {
        let wanted = Dictionary(
            topic.settings.map { ($0.name, $0.value) }, uniquingKeysWith: { first, _ in first })
        // The broker that is asked may not know of the temporary settings yet.
        let temporary = (Self.temporarySettings(target.timestampLimits) + tieringSettings).map(\.name)
        var present = try await changedSettings()
        let protection = TopicSettings.isProtected.name
        let isProtected = present.removeValue(forKey: protection).flatMap { Bool(settingText: $0) } == true
        var changes = Set(present.keys).union(temporary).filter { wanted[$0] == nil }
            .sorted()
            .map { ($0, ConfigChange.delete) }
        changes += topic.settings.map { ($0.name, .set($0.value)) }
        if topic.hasOwnSchemas {
            // Kafka would refuse the settings of dmq's registry.
            let known = try await admin.describeSettings(of: .topic(topic.name)).map(\.name)
            changes.removeAll { !known.contains($0.0) }
        }
        guard isProtected else { return try await admin.alterSettings(of: .topic(topic.name), changes) }
        // A topic that was protected while it was empty would refuse the end of the temporary retention.
        try await admin.alterSettings(of: .topic(topic.name), [(protection, .set("false"))])
        do {
            try await admin.alterSettings(of: .topic(topic.name), changes + [(protection, .set("true"))])
        } catch {
            try await admin.alterSettings(of: .topic(topic.name), [(protection, .set("true"))])
            throw error
        }
    }

    private func changedSettings() async throws -> [String: String] {
        let entries = try await admin.describeSettings(of: .topic(topic.name))
            .filter { $0.source == "DYNAMIC_TOPIC_CONFIG" }
        return Dictionary(entries.map { ($0.name, $0.value ?? "") }, uniquingKeysWith: { first, _ in first })
    }
}

extension BackupContent.Topic {
    var places: [TopicPartition] { partitions.map { TopicPartition(topic: name, partition: $0.number) } }

    var isTiered: Bool { isOn(TopicSettings.remoteStorageEnable.name) }

    func isOn(_ name: String) -> Bool {
        settings.contains { $0.name == name && Bool(settingText: $0.value) == true }
    }
}
