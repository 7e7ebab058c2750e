import Base
internal import ClusterTools
public import DMQClient
internal import ObjectStore
import RecordFormat
internal import RemoteLog
internal import Settings
import SystemIO

/// Rebuilds topics, settings and group offsets from the bucket of tiered storage. The brokers take the
/// segments over where they are, so records keep their offsets, and none is downloaded.
public final class BucketRestore {
    /// Of the tiered topics.
    public private(set) var partitions: [TieredPartition] = []
    public private(set) var topicCount = 0
    public private(set) var groupCount = 0
    /// Whether everything was restored.
    public private(set) var isClean = true

    private let bucket: TieredBucket
    private let client: Client
    private let warn: (String) -> Void
    private let clock = SystemClock()
    /// Of the tiered partitions. Group offsets in others would be in the way of those from a backup.
    private var ends: [TopicPartition: Offset] = [:]

    private static let folderSetting = TopicSettings.remoteRestoreFolder.name
    /// The manifests of all topics go through the metadata log.
    private static let takeoverMilliseconds = 300_000

    public init(_ bucket: TieredBucket, _ client: Client, _ observer: CopyObserver) {
        self.bucket = bucket
        self.client = client
        warn = observer.warn
    }

    private var admin: Admin { Admin(sharingTimeoutOf: client) }

    /// Creates what the cluster does not have, and returns when it serves the records. Call it once.
    /// - Parameter topics: names and patterns; empty for all.
    public func run(archive name: String?, topics: [String]) async throws {
        let target = try await RestoreTarget(admin)
        let defaults = try await brokerSettings()
        let existing = try await admin.describeTopics().compactMapValues { try? $0.get() }
        // After a first run this cluster has an archive too. Its cluster ID may be that of the lost one.
        let own = bucket.archives.first { $0.topics.contains { existing[$0.name]?.id == $0.id } }
        let archive = try bucket.archive(named: name, except: own?.archive, topics: topics, warn: warn)
        var restored: [Archive.Topic] = []
        for topic in archive.topics {
            do {
                if let found = existing[topic.name] {
                    try await checkExisting(topic, id: found.id, own)
                } else {
                    try await create(topic, target, defaults)
                }
                restored.append(topic)
            } catch {
                if (error as? ObjectStoreError)?.kind == .unavailable { throw error }
                complain("\(topic.name) is not restored: \(error)")
            }
        }
        let start = clock.monotonicNanoseconds()
        for topic in restored {
            do {
                if topic.folder != nil { try await awaitTakeover(of: topic, since: start) }
                topicCount += 1
            } catch {
                complain("\(topic.name) is not restored yet: \(error); the same command continues")
            }
        }
        try await restoreGroups(of: archive)
    }

    private func complain(_ text: String) {
        warn(text)
        isClean = false
    }

    /// - Throws: unless all brokers use this bucket. If it is a copy, they would take the original over.
    private func brokerSettings() async throws -> SettingValues {
        var settings = SettingValues()
        for broker in try await admin.describeCluster().brokers where !broker.isFenced {
            var texts: [String: String] = [:]
            for entry in try await admin.describeSettings(of: .broker(broker.id)) {
                texts[entry.name] = entry.value
            }
            let url = texts[BrokerSettings.remoteStorageURL.name] ?? "no object store"
            guard url.split(separator: "/") == bucket.store.url.split(separator: "/") else {
                throw CommandFailure(
                    "broker \(broker.id) uses \(url); start all nodes with "
                        + "\(BrokerSettings.remoteStorageURL.name)=\(bucket.store.url)")
            }
            settings = settings.replacing(.file, with: texts).values
        }
        return settings
    }

    private func manifests(of topic: Archive.Topic) throws -> [RemoteManifest?] {
        try topic.partitionKeys.map { try bucket.manifest(of: $0) }
    }

    private func places(of topic: Archive.Topic) -> [TopicPartition] {
        (0..<topic.partitionCount).map { TopicPartition(topic: topic.name, partition: $0) }
    }

    private func create(_ topic: Archive.Topic, _ target: RestoreTarget, _ defaults: SettingValues)
        async throws
    {
        let manifests = try manifests(of: topic).compactMap { $0 }
        var settings = topic.settings
        settings[Self.folderSetting] = manifests.isEmpty ? nil : topic.folder
        // The lost cluster may have had higher defaults, and what retention deletes now is gone for good.
        let now = clock.wallClockMilliseconds()
        let age = now.subtractingSaturated(manifests.compactMap { $0.first?.newestMilliseconds }.min() ?? now)
        let size = manifests.map(\.byteCount).max() ?? 0
        for (limit, needed) in [
            (TopicSettings.retentionMilliseconds, age), (TopicSettings.retentionBytes, size),
        ]
        where settings[limit.name] == nil && defaults[limit] >= 0 && defaults[limit] < needed {
            settings[limit.name] = "-1"
            warn("\(topic.name) gets \(limit.name)=-1, because this cluster's default would delete records")
        }
        try await target.createTopic(
            topic.name, partitionCount: topic.partitionCount, replicationFactor: Int(topic.replicationFactor),
            settings: settings.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }, admin, warn: warn)
        if topic.folder == nil { warn("\(topic.name) was not tiered, so it is created without records") }
    }

    /// - Parameter own: this cluster's archive, which lags behind its topics.
    /// - Throws: unless an earlier run may have created the topic. No message advises deleting it, which
    ///   would delete its objects if it is the restored one.
    private func checkExisting(_ topic: Archive.Topic, id: TopicID, _ own: Archive?) async throws {
        if try manifests(of: topic).allSatisfy({ $0 == nil }) { return }
        let described = own?.topics.first { $0.id == id }?.folder
        let folder = try await pendingFolder(of: topic) ?? described
        if folder == topic.folder { return }
        let isTiered =
            try await setting(TopicSettings.remoteStorageEnable.name, of: topic)?.lowercased() == "true"
        throw CommandFailure(
            folder == nil && isTiered
                ? "it exists, and the cluster has not described it yet; run the command again in a moment"
                : "another topic has its name")
    }

    /// Nil once the brokers have taken all partitions over.
    private func pendingFolder(of topic: Archive.Topic) async throws -> String? {
        try await setting(Self.folderSetting, of: topic)
    }

    private func setting(_ name: String, of topic: Archive.Topic) async throws -> String? {
        let entries = try await admin.describeSettings(of: .topic(topic.name), names: [name])
        return entries.compactMap(\.value).first { !$0.isEmpty }
    }

    private func awaitTakeover(of topic: Archive.Topic, since start: UInt64) async throws {
        _ = try await client.topic(topic.name)
        // The broker that answers may not know the new topic yet.
        while (try? await pendingFolder(of: topic) == nil) != true {
            let now = clock.monotonicNanoseconds()
            // Until then a failure may pass, or be that of another topic.
            if now > start.adding(milliseconds: client.configuration.apiMilliseconds) {
                for directory in try await admin.describeLogDirectories().found {
                    if let failure = directory.remoteStorage?.failure { throw CommandFailure(failure) }
                }
            }
            if now > start.adding(milliseconds: Self.takeoverMilliseconds) {
                throw CommandFailure("the brokers have not taken it over; see their logs")
            }
            Pause().wait(nanoseconds: .nanoseconds(milliseconds: 200))
        }
        let places = places(of: topic)
        let served = try await client.offsets(places, .latest)
        for (place, manifest) in zip(places, try manifests(of: topic)) {
            let found = TieredPartition(place, manifest ?? RemoteManifest())
            if let end = served[place]?.offset, end < found.endOffset {
                complain("\(place) ends at \(end), but in the bucket at \(found.endOffset)")
            }
            partitions.append(found)
            ends[place] = found.endOffset
        }
    }

    /// A group that had read beyond the last upload continues at the end, where new records will be.
    private func restoreGroups(of archive: Archive) async throws {
        var commits: [BackupContent.Commit] = []
        let offsets = try bucket.reader.groupOffsets(archive: archive.archive) { [self] error in
            complain("some groups are not restored: \(error)")
        }
        for stored in offsets {
            let place = TopicPartition(topic: stored.topic, partition: stored.partition)
            guard let end = ends[place] else { continue }
            commits.append(
                .init(
                    group: stored.group, partition: place, offset: min(stored.offset, end),
                    metadata: stored.metadata))
        }
        groupCount = NameSet(commits.map(\.group)).count
        try await RestoreTarget.addCommits(commits, client, complain: complain)
    }
}
