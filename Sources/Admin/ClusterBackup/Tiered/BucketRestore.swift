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
    /// Which cluster owns the objects afterwards.
    public enum Mode: Sendable {
        /// This cluster does, provided that the previous owner does not run any more.
        case replaceLost
        /// This cluster does, even if the previous owner runs.
        case takeOver
        /// The previous owner keeps them, and this cluster only reads them.
        case readOnly
        /// This cluster has the topics already, and continues them from the bucket's manifests.
        case reclaim
    }

    public var mode = Mode.replaceLost
    /// Restores a partition whose newest objects are missing, without their records.
    public var allowsIncomplete = false
    /// Lets a reclaim drop local records at offsets for which the bucket has records too.
    public var discardsLocalRecords = false
    /// Whether `_schemas` is restored. That of dmq's own registry comes with any choice of topics.
    public var includesSchemas = true

    /// The partitions of the tiered topics.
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
    /// Nil unless the cluster keeps other schemas than those of the archive.
    private var foreignSchemas: ForeignSchemas?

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
        let related = bucket.archives.filter { $0.topics.contains { existing[$0.name]?.id == $0.id } }
        let clusterID = try await admin.clusterID()
        let own = related.first { $0.clusterID == clusterID } ?? related.first
        let archive = try choose(name, own: own, topics: topics)
        if mode == .reclaim, archive.clusterID != clusterID,
            related.contains(where: { $0.archive == archive.archive })
        {
            // A detached copy has the topic IDs of its original, which may still run.
            try checkOwnersAreLost(of: archive.topics, except: own?.clusterID == clusterID ? own : nil)
        } else if mode == .replaceLost || mode == .reclaim {
            let new = archive.topics.filter { existing[$0.name] == nil }
            try checkOwnersAreLost(of: new, except: mode == .reclaim ? own ?? archive : own)
        }
        if mode == .reclaim, try await isSuperseded() {
            let others = related.filter { $0.archive != archive.archive }
            try replaceOriginal(
                ([archive] + others).filter { $0.clusterID == clusterID },
                beginsArchive: archive.topics.contains { $0.folder != nil && existing[$0.name] != nil })
        }
        let isChosen = topics.isEmpty || TopicChoice(topics).includes(SchemaTopic.name)
        let skipsSchemaTopic =
            includesSchemas ? try await restoreSchemas(of: archive, target, isChosen: isChosen) : true
        var restored: [Archive.Topic] = []
        for topic in archive.topics where topic.name != SchemaTopic.name || !skipsSchemaTopic {
            do {
                if mode == .reclaim, let found = existing[topic.name] {
                    try await reclaim(topic, found)
                } else if let found = existing[topic.name] {
                    try await checkExisting(topic, id: found.id, own)
                } else {
                    try checkSchemas(of: topic, in: archive)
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

    /// - Parameter isChosen: whether the restore is incomplete if the cluster keeps other schemas.
    /// - Returns: false if `_schemas` is a topic like any other, as in the bucket of an earlier release.
    private func restoreSchemas(of archive: Archive, _ target: RestoreTarget, isChosen: Bool) async throws
        -> Bool
    {
        do {
            guard let schemas = try StoredSchemas(of: archive, bucket, warn: warn) else { return false }
            if let reason = try await schemas.restore(to: target, client, warn: warn) {
                warn(PresentSchemas.warning(reason))
                if isChosen { isClean = false }
                foreignSchemas = try await ForeignSchemas(schemas.log, includesMissing: true, client)
            } else {
                topicCount += 1
            }
        } catch {
            if (error as? ObjectStoreError)?.kind == .unavailable { throw error }
            complain("the schemas are not restored: \(error)")
        }
        return true
    }

    /// - Throws: if the cluster's registry would decode the topic's records with other schemas.
    private func checkSchemas(of topic: Archive.Topic, in chosen: Archive) throws {
        guard topic.folder != nil, let foreignSchemas else { return }
        let all = bucket.archives.first { $0.archive == chosen.archive }?.topics ?? chosen.topics
        if let id = foreignSchemas.firstID(ofTopic: topic.name, among: all.map(\.name)) {
            throw CommandFailure(ForeignSchemas.refusal(id))
        }
    }

    private func choose(_ name: String?, own: Archive?, topics: [String]) throws -> Archive {
        let others = bucket.archives.filter { $0.archive != own?.archive }
        if name == nil, mode == .reclaim ? own == nil : mode == .takeOver && others.count > 1 {
            throw CommandFailure(
                "name the archive with --archive: \(others.map(\.summary).joined(separator: ", "))")
        }
        if mode == .reclaim {
            return try bucket.archive(named: name ?? own?.archive, topics: topics, warn: warn)
        }
        return try bucket.archive(named: name, except: own?.archive, topics: topics, warn: warn)
    }

    /// Looks at every archive with these folders, because an earlier restore may have moved them.
    private func checkOwnersAreLost(of topics: [Archive.Topic], except own: Archive?) throws {
        let folders = NameSet(topics.compactMap(\.folder))
        for archive in bucket.archives where archive.archive != own?.archive {
            guard archive.topics.compactMap(\.folder).contains(where: { folders.contains($0) }),
                try ArchiveLiveness(reader: bucket.reader, warn: warn).isRunning(archive)
            else { continue }
            throw CommandFailure(
                "the cluster of the archive \(archive.summary) still runs, so nothing is restored; "
                    + "rehearse with --read-only, name another archive with --archive, "
                    + "or end its uploads with --take-over")
        }
    }

    private func isSuperseded() async throws -> Bool {
        try await admin.describeLogDirectories().found.contains { $0.remoteStorage?.isSuperseded == true }
    }

    /// Lets restored volumes take the place of their original. They write no heartbeat, so any is the
    /// original's.
    /// - Parameter beginsArchive: whether a topic will be reclaimed, which leaves the old token behind.
    private func replaceOriginal(_ archives: [Archive], beginsArchive: Bool) throws {
        for archive in archives
        where try ArchiveLiveness(reader: bucket.reader, warn: warn).isRunning(archive) {
            throw CommandFailure(
                "another copy of this cluster still runs with the archive \(archive.summary), so nothing is "
                    + "restored; stop that one first, or make this one a drill with dmq cluster detach")
        }
        if beginsArchive { return }
        for archive in archives { try BucketWriter(bucket.store).removeOwnerToken(archive: archive.archive) }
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

    /// The manifests of a topic. Segments that are missing or cut are reported.
    /// - Throws: if the end of a partition is in doubt, and that is not allowed.
    private func checkedManifests(of topic: Archive.Topic) throws -> [RemoteManifest] {
        let sources = try topic.partitionKeys.compactMap { try RestoreSource(topic.name, $0, bucket) }
        if mode != .readOnly, !allowsIncomplete, let doubt = sources.compactMap(\.doubt).first {
            throw CommandFailure(
                "\(doubt); if this is a copy of a bucket, complete it; --incomplete gives these records up, "
                    + "and the partition continues before them")
        }
        for source in sources {
            for fault in source.faults { complain(fault) }
            if source.faults.isEmpty, let doubt = source.doubt { warn(doubt) }
            if mode != .readOnly { try source.dropMissingEnd(bucket) }
        }
        return sources.map(\.manifest)
    }

    /// Has the brokers restore the folder of an existing topic again.
    private func reclaim(_ topic: Archive.Topic, _ found: TopicDescription) async throws {
        guard let folder = topic.folder, try await pendingFolder(of: topic) == nil else { return }
        try await checkUses(folder, topic)
        guard found.partitions.count >= topic.partitionCount else {
            throw CommandFailure(
                "it has \(topic.partitionCount) partitions in the bucket; add the others first")
        }
        let (places, stored) = (places(of: topic), try manifests(of: topic))
        var uploaded: [TopicPartition: Offset] = [:]
        for replica in try await admin.describeLogDirectories().found.flatMap(\.replicas) {
            if let remote = replica.remote { uploaded[replica.partition] = remote.endOffset }
        }
        let served = try await client.offsets(places, .latest)
        for (place, manifest) in zip(places, stored) where !discardsLocalRecords {
            guard let start = uploaded[place], let end = served[place]?.offset else {
                throw CommandFailure("the leader of \(place) does not report its uploads")
            }
            guard start < end, start < manifest?.endOffset ?? .zero else { continue }
            throw CommandFailure(
                "\(place) has local records from offset \(start) on, which may differ from those in the "
                    + "bucket; save them with dmq backup, then add --discard-local")
        }
        if try checkedManifests(of: topic).isEmpty {
            throw CommandFailure("the bucket has no manifest of it")
        }
        try await admin.alterSettings(of: .topic(topic.name), [(Self.folderSetting, .set(folder))])
    }

    /// Only the controller knows the folder of an existing topic.
    private func checkUses(_ folder: String, _ topic: Archive.Topic) async throws {
        do {
            try await admin.alterSettings(
                of: .topic(topic.name), [(Self.folderSetting, .set(folder))], onlyValidates: true)
        } catch {
            guard "\(error)".contains("\(Self.folderSetting) can only be set") else { throw error }
            throw CommandFailure(
                "this cluster's topic has other objects, or none, as when it was created again or tiered "
                    + "after a snapshot; to replace it, save its records with dmq backup, delete it, "
                    + "and run this command again")
        }
    }

    /// The settings with which a topic uploads nothing, and deletes nothing in the bucket.
    private static func readOnly(_ original: [String: String]) -> [String: String] {
        var settings = original
        guard let folder = settings[folderSetting] else {
            settings[TopicSettings.remoteStorageEnable.name] = nil
            return settings
        }
        settings[folderSetting] = "read-only:\(folder)"
        settings[TopicSettings.remoteCopyDisable.name] = "true"
        for limit in [TopicSettings.localRetentionMilliseconds, TopicSettings.localRetentionBytes] {
            settings[limit.name] = String(TopicSettingValues.sameAsTotalRetention)
        }
        return settings
    }

    private func create(_ topic: Archive.Topic, _ target: RestoreTarget, _ defaults: SettingValues)
        async throws
    {
        let manifests = try checkedManifests(of: topic)
        var settings = topic.settings
        settings[Self.folderSetting] = manifests.isEmpty ? nil : topic.folder
        if mode == .readOnly { settings = Self.readOnly(settings) }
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
        // An archive leaves out the limits that its cluster had at their shipped defaults.
        for limit in [TopicSettings.retentionMilliseconds, TopicSettings.retentionBytes]
        where topic.folder != nil && settings[limit.name] == nil && defaults[limit] >= 0
            && (limit.defaultValue < 0 || defaults[limit] < limit.defaultValue)
        {
            settings[limit.name] = String(limit.defaultValue)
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
        let isFrozen = try await setting(TopicSettings.remoteCopyDisable.name, of: topic) == "true"
        if mode == .readOnly, isFrozen { return }
        let described = own?.topics.first { $0.id == id }?.folder
        let folder = try await pendingFolder(of: topic) ?? described
        if folder == topic.folder { return }
        if folder == nil, isFrozen {
            throw CommandFailure("it exists with its uploads stopped, as after --read-only")
        }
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
        let stored = try manifests(of: topic)
        var served = try await client.offsets(places, .latest)
        // The leaders may not have heard of a reclaim yet.
        let deadline = clock.monotonicNanoseconds().adding(milliseconds: client.configuration.apiMilliseconds)
        while mode == .reclaim, clock.monotonicNanoseconds() < deadline,
            zip(places, stored).contains(where: { served[$0]?.offset ?? .zero < $1?.endOffset ?? .zero })
        {
            Pause().wait(nanoseconds: .nanoseconds(milliseconds: 200))
            served = try await client.offsets(places, .latest)
        }
        for (place, var manifest) in zip(places, stored) {
            // The owner may have uploaded more since the brokers read the manifest.
            if mode == .readOnly, let end = served[place]?.offset { manifest = manifest?.ending(at: end) }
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
        groupCount = await RestoreTarget.addCommits(commits, client, complain: complain)
    }
}
