internal import Base
internal import BrokerCoordinators
internal import BrokerCore
internal import ClusterMetadata
internal import Coordinators
internal import LogStorage
internal import RaftController
internal import RecordFormat
internal import RemoteLog
internal import Replication
internal import Settings
internal import Transport

/// Copies topics, their settings and group offsets to the bucket when they have changed, for a restore.
final class BucketDescriber {
    private let core: LaneCore
    private let storage: RemoteStorage
    /// Whether the topics may differ from `topics`.
    private var hasChanges = true
    private var isWritingTopics = false
    /// As this broker has written them last.
    private var topics: [ClusterDescription.Topic]?
    private var folderCount = 0
    /// The ends of the partitions of `__consumer_offsets` when their offsets were written.
    private var writtenEnds: [Int32: Offset] = [:]
    /// The partitions of `__consumer_offsets` whose stored offsets are known not to be ahead.
    /// A disk can only become older while its node is down, so one comparison is enough.
    private var compared: Set<Int32> = []
    private var runningGroupCount = 0
    private var nextGroupsMoment: UInt64 = 0
    /// The archive that `topics` and `writtenEnds` refer to.
    private var archive: String?
    private var nextHeartbeatMoment: UInt64 = 0
    /// They are called when no description is being written.
    private var waiters: [() -> Void] = []

    private static let topicsOperation = "description of topics"
    private static let heartbeatOperation = "heartbeat"

    init(_ core: LaneCore, _ storage: RemoteStorage) {
        self.core = core
        self.storage = storage
    }

    func noteChange(_ delta: MetadataDelta) {
        let count = core.metadata.remoteLogs.folders.count
        if count != folderCount || !delta.topics.isEmpty || !delta.deletedTopics.isEmpty
            || !delta.configurations.isEmpty
        {
            hasChanges = true
        }
        folderCount = count
        if archive != core.metadata.remoteLogs.archive {
            archive = core.metadata.remoteLogs.archive
            whenIdle { [self] in forgetWritten() }
        }
    }

    /// Whether the bucket has the current topics, or needs no description.
    var hasDescribedTopics: Bool {
        core.metadata.remoteLogs.archive == nil || !(hasChanges || isWritingTopics)
    }

    /// Compares this lane's descriptions with the bucket, and writes those again that differ.
    func verify(_ groups: GroupService, describesTopics: Bool, then: @escaping () -> Void) {
        whenIdle { [self] in
            forgetWritten()
            if describesTopics { describeTopics(isInCharge: true) }
            describeGroups(groups)
            whenIdle(then)
        }
    }

    private func forgetWritten() { (topics, hasChanges, writtenEnds, nextGroupsMoment) = (nil, true, [:], 0) }

    private func whenIdle(_ body: @escaping () -> Void) {
        waiters.append(body)
        callWaiters()
    }

    private func callWaiters() {
        while !isWritingTopics, runningGroupCount == 0, !waiters.isEmpty { waiters.removeFirst()() }
    }

    /// Drops the waiters, which hold this object.
    func end() { waiters = [] }

    func writeHeartbeat() {
        guard core.lane.now >= nextHeartbeatMoment, let archive = core.metadata.remoteLogs.archive,
            !core.metadata.remoteLogs.folders.isEmpty
        else { return }
        let heartbeat = ClusterHeartbeat(
            writtenMilliseconds: core.lane.timeSource.wallClockMilliseconds(),
            periodMilliseconds: core.settings.heartbeatPeriodOfBucket)
        let next = core.lane.moment(afterMilliseconds: core.settings.heartbeatIntervalOfBucket)
        nextHeartbeatMoment = .max
        storage.run(.upkeep, for: core.lane) {
            try $0.writer.publish(heartbeat, archive: archive)
        } then: { [self] result in
            nextHeartbeatMoment = next
            storage.failures.note(Self.heartbeatOperation, result, now: core.monotonicTime)
        }
    }

    func describeTopics(isInCharge: Bool) {
        guard isInCharge else {
            (topics, hasChanges) = (nil, true)
            storage.failures.forget(Self.topicsOperation)
            storage.failures.forget(Self.heartbeatOperation)
            return
        }
        guard hasChanges, !isWritingTopics, let archive = core.metadata.remoteLogs.archive else { return }
        (hasChanges, isWritingTopics) = (false, true)
        let (image, offset, clusterID, written) = (core.metadata, core.metadataOffset, core.clusterID, topics)
        let (now, defaults) = (core.lane.timeSource.wallClockMilliseconds(), core.settings)
        storage.run(.upkeep, for: core.lane) { storage -> [ClusterDescription.Topic] in
            let description = ClusterDescription(
                archive: archive, clusterID: clusterID, writtenMilliseconds: now,
                topics: Self.topics(in: image, defaults))
            if description.topics != written {
                let folders = Set(image.remoteLogs.logs.keys.map(\.folder))
                try storage.writer.publish(description, at: offset, folders: folders)
            }
            return description.topics
        } then: { [self] result in
            isWritingTopics = false
            topics = try? result.get()
            if topics == nil { hasChanges = true }
            storage.failures.note(Self.topicsOperation, result, now: core.monotonicTime)
            callWaiters()
        }
    }

    private static func topics(in image: MetadataImage, _ defaults: SettingValues) -> [ClusterDescription
        .Topic]
    {
        image.topics.sortedByName.compactMap { topic -> ClusterDescription.Topic? in
            guard !InternalTopics.contains(topic.name), let first = topic.partitions.first else { return nil }
            var settings = image.configurations[.topic(topic.name)]
            // A restore of this cluster must not take over what it has only borrowed.
            let manifest = CommittedLog(TopicPartition(topic: topic.name, partition: 0), image)?.manifest
            if TieringRules.restoresReadOnly(settings) || manifest?.isReadOnly == true { return nil }
            let folder = image.remoteLogs.folders[topic.id] ?? TieringRules.restoredFolder(settings)
            settings[TopicSettings.remoteRestoreFolder.name] = nil
            // A cluster with other defaults would delete records that this one keeps.
            for limit in [TopicSettings.retentionMilliseconds, TopicSettings.retentionBytes]
            where folder != nil && settings[limit.name] == nil && defaults[limit] != limit.defaultValue {
                settings[limit.name] = String(defaults[limit])
            }
            return ClusterDescription.Topic(
                name: topic.name, id: topic.id, partitionCount: Int32(topic.partitions.count),
                replicationFactor: Int16(clamping: first.replicationFactor),
                settings: settings, folder: folder)
        }
    }

    /// On a worker.
    private static func newerOffsets(
        _ archive: String, _ number: Int32, _ image: MetadataImage, _ writer: BucketWriter
    ) throws -> [TopicPartition: [GroupOffset]] {
        let folders = Set(image.remoteLogs.logs.keys.map(\.folder))
        return try writer.newerOffsets(archive: archive, partition: number, folders: folders) { partition in
            CommittedLog(partition, image).map { ($0.manifest, $0.keys) }
        }
    }

    /// Writes the offsets of the groups that this lane coordinates.
    func describeGroups(_ groups: GroupService) {
        guard runningGroupCount == 0, core.lane.now >= nextGroupsMoment,
            let archive = core.metadata.remoteLogs.archive
        else { return }
        nextGroupsMoment = core.lane.moment(
            afterMilliseconds: core.settings[BrokerSettings.remoteDescribeMilliseconds])
        for (number, machine) in groups.shards.activeMachinesByPartition {
            let partition = TopicPartition(topic: InternalTopic.consumerOffsets.name, partition: number)
            guard let leader = try? core.leader(of: partition) else { continue }
            let (epoch, end) = (leader.leaderEpoch, leader.log.logEndOffset)
            if end == writtenEnds[number, default: .zero] { continue }
            let offsets = machine.committedOffsets
            // The offsets of a transaction count only once its marker is committed.
            let isSettled = leader.log.highWatermark == end
            let version = leader.log.highWatermark
            runningGroupCount += 1
            let (image, isCompared) = (core.metadata, compared.contains(number))
            storage.run(.upkeep, for: core.lane) { storage -> Bool in
                let newer = try isCompared ? [:] : Self.newerOffsets(archive, number, image, storage.writer)
                var merged = GroupOffsets()
                merged.all = offsets.map { key, value in
                    GroupOffset(
                        group: key.group, topic: key.topic, partition: key.partition, offset: value.offset,
                        metadata: value.metadata)
                }
                merged.all.removeAll { newer[$0.topicPartition] != nil }
                merged.all += newer.values.joined()
                try storage.writer.publish(
                    merged, archive: archive, partition: number, epoch: epoch, at: version)
                return newer.isEmpty
            } then: { [self] result in
                runningGroupCount -= 1
                if case .success(true) = result {
                    compared.insert(number)
                    if isSettled { writtenEnds[number] = end }
                }
                storage.failures.note("description of groups", result, now: core.monotonicTime)
                callWaiters()
            }
        }
    }
}
