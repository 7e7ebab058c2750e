import Base
internal import ClusterTools
internal import DMQClient
import RecordFormat
internal import Settings

/// What a restore needs to know of the cluster that it writes to. It is read once, at the start.
struct RestoreTarget {
    static let minimumSetting = "min.insync.replicas"
    private static let otherBrokerMilliseconds: Int64 = 2_000

    let clusterID: String
    /// Brokers that are registered, also those that restart just now; at least 1.
    let brokerCount: Int
    /// The settings of topics that limit timestamps; Kafka before 3.6 has another one.
    let timestampLimits: [String]
    /// The value for topics without their own.
    let minimumInSyncReplicas: String?
    let hasTieredStorage: Bool
    /// The settings of each broker that is online.
    private let brokerSettings: [SettingValues]

    init(_ admin: Admin) async throws {
        let cluster = try await admin.describeCluster(includesFenced: true)
        let online = cluster.brokers.filter { !$0.isFenced }
        guard let broker = online.first else { throw CommandFailure("the cluster has no broker") }
        let limits = ["message.timestamp.before.max.ms", "message.timestamp.after.max.ms"]
        let brokerLimits = limits.map { "log.\($0)" }
        let (url, enable) = (BrokerSettings.remoteStorageURL.name, BrokerSettings.remoteSystemEnable.name)
        let known = try await admin.describeSettings(of: .broker(broker.id))
        var described = [known]
        for other in online.dropFirst() {
            // A broker that has just stopped is still listed.
            if let entries = try? await admin.within(milliseconds: Self.otherBrokerMilliseconds)
                .describeSettings(of: .broker(other.id))
            {
                described.append(entries)
            }
        }
        brokerSettings = described.map { entries in
            var texts: [String: String] = [:]
            for entry in entries { texts[entry.name] = entry.value }
            return SettingValues().replacing(.file, with: texts).values
        }
        // Kafka has only the switch, and dmq needs only the URL.
        let isEnabled: Bool? = known.first { $0.name == enable }?.value.flatMap { Bool(settingText: $0) }
        hasTieredStorage = isEnabled ?? known.contains { $0.name == url && $0.value != nil }
        let hasLimits = brokerLimits.allSatisfy { name in known.contains { $0.name == name } }
        clusterID = cluster.clusterID
        brokerCount = cluster.brokers.count
        timestampLimits = hasLimits ? limits : ["message.timestamp.difference.max.ms"]
        minimumInSyncReplicas = known.first { $0.name == Self.minimumSetting }?.value
    }

    /// The settings that a topic needs to keep as much in this cluster, whichever brokers it is on.
    /// - Parameter later: settings for all brokers that the cluster may get afterwards.
    func settingsNeeded(
        for retention: TopicRetention, later: [BackupContent.ChangedSetting]
    ) -> [BackupContent.ChangedSetting] {
        let all = brokerSettings + (later.isEmpty ? [] : brokerSettings.map { Self.changed($0, by: later) })
        let needed = all.flatMap { retention.settingsNeeded(under: Self.topicDefaults($0)) }
        return Dictionary(needed.map { ($0.name, $0.value) }) { first, _ in first }
            .sorted { $0.key < $1.key }.map { .init(name: $0.key, value: $0.value) }
    }

    /// Whether a setting for all brokers would remove records of topics that rely on the defaults.
    func wouldKeepLess(with setting: BackupContent.ChangedSetting) -> Bool {
        brokerSettings.contains { present in
            var values: [String: String] = [:]
            for name in TopicRetention.settingNames { values[name] = Self.topicDefaults(present)(name) }
            let changed = Self.topicDefaults(Self.changed(present, by: [setting]))
            return !TopicRetention(values).settingsNeeded(under: changed).isEmpty
        }
    }

    private static func changed(_ values: SettingValues, by settings: [BackupContent.ChangedSetting])
        -> SettingValues
    {
        var texts = values.texts(in: .file)
        for setting in settings { texts[setting.name] = setting.value }
        return values.replacing(.file, with: texts).values
    }

    private static func topicDefaults(_ broker: SettingValues) -> (String) -> String? {
        TopicSettingValues(broker: broker, own: [:], replicationFactor: 1).text
    }

    /// Creates a topic, with fewer replicas if the cluster has too few brokers.
    func createTopic(
        _ name: String, partitionCount: Int32, replicationFactor: Int?,
        settings: [(name: String, value: String)], onlyValidates: Bool = false,
        _ admin: Admin, warn: (String) -> Void
    ) async throws {
        let factor = replicationFactor.map { Int16(min($0, brokerCount)) }
        let new = NewTopic(name, partitions: partitionCount, replicationFactor: factor, settings: settings)
        for result in try await admin.createTopics([new], onlyValidates: onlyValidates).values {
            _ = try result.get()
        }
        if !onlyValidates, let wanted = replicationFactor, brokerCount < wanted {
            warn(
                "\(name) gets \(counted(brokerCount, "replica")) instead of \(wanted), because the cluster "
                    + "has no more brokers; 'dmq topic alter --replicas' adds replicas later")
        }
    }

    /// Commits offsets, except where a group has one already.
    /// - Returns: the number of groups that have all these partitions afterwards.
    static func addCommits(_ all: [BackupContent.Commit], _ client: Client, complain: (String) -> Void)
        async -> Int
    {
        var failed = NameSet()
        // A coordinator refuses the offsets of a topic that it does not know yet.
        await Admin(client).waitUntilKnown(topics: NameSet(all.map(\.partition.topic)).sorted())
        for (group, commits) in NameDictionary(grouping: all, by: \.group).sorted(by: {
            $0.key < $1.key
        }) {
            let admin = Admin(sharingTimeoutOf: client)
            let isShared = commits.contains(where: \.isShared)
            do {
                let present = try await admin.offsets(of: group, isShareGroup: isShared)
                var offsets: [TopicPartition: GroupOffset] = [:]
                // A share group begins at 0 by itself in a topic that is created again.
                for commit in commits {
                    if let own = present[commit.partition]?.offset,
                        !isShared || own > .zero || own == commit.offset
                    {
                        continue
                    }
                    offsets[commit.partition] = GroupOffset(offset: commit.offset, metadata: commit.metadata)
                }
                if offsets.isEmpty { continue }
                let results = try await admin.setOffsets(of: group, isShareGroup: isShared, offsets)
                for (partition, result) in results {
                    if case .failure(let error) = result {
                        failed.insert(group)
                        complain("group \(group), \(partition): \(error)")
                    }
                }
            } catch {
                failed.insert(group)
                complain("group \(group): \(error)")
            }
        }
        return NameSet(all.map(\.group)).count - failed.count
    }
}
