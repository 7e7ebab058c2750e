/// The effective settings by which a topic loses records. Those that `cleanup.policy` switches off count as
/// unlimited.
public struct RemovalPolicy: Sendable, Equatable {
    /// `Int64.max` stands for no limit, here and below.
    public let milliseconds: Int64
    public let byteCount: Int64
    public let compacts: Bool
    public let isTiered: Bool
    private let compactionLag: Int64
    private let tombstoneMilliseconds: Int64

    public init(_ values: TopicSettingValues) {
        let policy = values[TopicSettings.cleanupPolicy]
        func limit(_ setting: TopicSetting<Int64>, of choice: CleanupChoice) -> Int64 {
            policy.contains(choice) && values[setting] >= 0 ? values[setting] : .max
        }
        milliseconds = limit(TopicSettings.retentionMilliseconds, of: .delete)
        byteCount = limit(TopicSettings.retentionBytes, of: .delete)
        compacts = policy.contains(.compact)
        isTiered = values[TopicSettings.remoteStorageEnable]
        compactionLag = limit(TopicSettings.minimumCompactionLagMilliseconds, of: .compact)
        tombstoneMilliseconds = limit(TopicSettings.deleteRetentionMilliseconds, of: .compact)
    }

    /// Whether a change of this topic or broker setting can delete segments or begin compaction.
    public static func dependsOn(_ name: String) -> Bool { topicSetting(name) != nil }

    /// The topic setting that `name` is, or for which `name` gives the default.
    public static func topicSetting(_ name: String) -> SettingDescriptor? {
        [
            TopicSettings.cleanupPolicy.descriptor, TopicSettings.retentionMilliseconds.descriptor,
            TopicSettings.retentionBytes.descriptor, TopicSettings.remoteStorageEnable.descriptor,
        ].first { $0.name == name || $0.synonyms.contains { $0.name == name } }
    }

    /// Whether a new value of a topic or broker setting may remove records that a topic keeps so far. If
    /// anything is unknown, the answer is yes.
    /// - Parameters:
    ///   - value: nil restores the default.
    ///   - present: the value that is in force for the topic.
    public static func mayRemoveMore(_ name: String, _ value: String?, than present: String?) -> Bool {
        guard let setting = topicSetting(name) else { return false }
        guard let value else { return true }
        let new = setting.synonyms.first { $0.name == name }?.converted(value) ?? value
        let old = present ?? ""
        switch setting.name {
        case TopicSettings.remoteStorageEnable.name:
            return Bool(settingText: new) != true && Bool(settingText: old) != false
        case TopicSettings.cleanupPolicy.name:
            let kept = [CleanupChoice](settingText: old) ?? []
            return [CleanupChoice](settingText: new)?.allSatisfy(kept.contains) != true
        default:
            guard let limit = Int64(settingText: new) else { return true }
            guard let former = Int64(settingText: old), former >= 0 else { return limit >= 0 }
            return limit >= 0 && limit < former
        }
    }

    /// Whether this topic or broker setting limits the age of records.
    public static func limitsAge(_ name: String) -> Bool {
        let setting = TopicSettings.retentionMilliseconds.descriptor
        return setting.name == name || setting.synonyms.contains { $0.name == name }
    }

    /// How this policy removes records that `old` keeps, as half a sentence; nil if it does not.
    public func loss(since old: RemovalPolicy) -> String? {
        if compacts, !old.compacts { return "switch compaction on" }
        if old.isTiered, !isTiered { return "delete its records in tiered storage" }
        let limits: [(TopicSetting<Int64>, Int64, Int64)] = [
            (TopicSettings.retentionMilliseconds, old.milliseconds, milliseconds),
            (TopicSettings.retentionBytes, old.byteCount, byteCount),
            (TopicSettings.minimumCompactionLagMilliseconds, old.compactionLag, compactionLag),
            (TopicSettings.deleteRetentionMilliseconds, old.tombstoneMilliseconds, tombstoneMilliseconds),
        ]
        guard let (setting, from, to) = limits.first(where: { $0.2 < $0.1 }) else { return nil }
        return "lower its effective \(setting.name) from \(from == .max ? "no limit" : "\(from)") to \(to)"
    }
}
