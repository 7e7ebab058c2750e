internal import Base
internal import ClusterMetadata
internal import ClusterRules
package import RecordFormat
internal import Replication
internal import Settings

/// Gives the replicas of a lane the roles and settings that the metadata have for them.
package final class ReplicaRoles {
    private unowned let broker: BrokerLane
    private let core: LaneCore
    package let reporter: ReplicaReporter
    private let flusher: LogFlusher
    package let queue: RoleQueue
    /// The partition counts of deleted topics that may still have replicas in the queue.
    private var removing: NameDictionary<Int> = [:]
    /// The demotions that the replicas know of, by node ID.
    private var demotions: [Int32: [BrokerStanding.Entry]] = [:]
    /// The working log directories that they know of, by node ID.
    private var directories: [Int32: [DirectoryID]] = [:]
    /// The topics that a change of the broker's settings has yet to reach.
    private var outdated: [TopicID] = []
    /// The settings have changed again while `outdated` was worked off.
    private var needsAnotherPass = false
    /// Most topics have one of a few combinations of settings, and parsing them is most of the work here.
    private var parsed: [SettingsKey: ReplicaSettings] = [:]

    private var restored: RestoredReplicas
    private var offlineLeaders = OfflineLeaders()

    private struct SettingsKey: Hashable {
        let own: [String: String]
        let replicationFactor: Int?
        let holdsSchemas: Bool
    }

    /// Bounds the memory if each topic has settings of its own.
    private static let parsedLimit = 256
    /// The work for a topic besides its partitions, in the units of `SlicedWork`.
    private static let topicWork = 10

    init(_ broker: BrokerLane) {
        self.broker = broker
        core = broker.core
        queue = RoleQueue(broker)
        flusher = LogFlusher(core.lane, core.logs)
        reporter = ReplicaReporter(core, broker.controller)
        restored = RestoredReplicas(core)
    }

    /// Gives the recovered logs their roles, and creates the missing ones.
    func begin() {
        let volumes = ReplacedVolumes(core.logs.store, core.metadata, nodeID: core.nodeID)
        for topic in core.metadata.topics.all {
            for (number, image) in topic.partitions.enumerated() where image.replicas.contains(core.nodeID) {
                let partition = TopicPartition(topic: topic.name, partition: Int32(number))
                if broker.owns(partition), !core.isOffline(partition) {
                    if let volumes, hasDirectory(image) { restored.examine(partition, image, volumes) }
                    reporter.examineRecovered(partition, image)
                }
            }
            update(topic, 0..<Int32(topic.partitions.count))
        }
    }

    /// Whether some logs may still have the broker's previous settings.
    package var hasOutdatedSettings: Bool { !outdated.isEmpty }

    /// Applies the broker's new settings to all replicas, over several turns if there are many.
    func settingsChanged() {
        parsed = [:]
        needsAnotherPass = !outdated.isEmpty
        if needsAnotherPass { return }
        outdated = core.metadata.topics.all.map(\.id)
        // The first slice never waits, so a small broker has applied the change when it confirms it.
        _ = updateOutdated()
    }

    private func updateOutdated() -> Int {
        var work = 0
        while work < SlicedWork.turnBudget, let id = outdated.popLast() {
            guard let topic = core.metadata.topics[id] else { continue }
            reconfigure(topic)
            work += Self.topicWork + topic.partitions.count
        }
        if outdated.isEmpty, exchange(&needsAnotherPass, with: false) {
            outdated = core.metadata.topics.all.map(\.id)
        }
        if !outdated.isEmpty { core.background.add(updateOutdated) }
        return work
    }

    private func replicaSettings(of topic: TopicImage) -> ReplicaSettings {
        let key = SettingsKey(
            own: core.metadata.configurations[.topic(topic.name)],
            replicationFactor: topic.partitions.first?.replicas.count,
            holdsSchemas: topic.name == SchemaTopic.name)
        if let known = parsed[key] { return known }
        if parsed.count >= Self.parsedLimit { parsed = [:] }
        let settings = ReplicaSettings(core.topicSettings(topic), of: topic.name)
        parsed[key] = settings
        return settings
    }

    /// Updates the partitions whose metadata or settings have changed.
    func follow(_ delta: MetadataDelta) {
        let metadata = core.metadata
        if queue.isEmpty, !removing.isEmpty { removing = [:] }
        // A mirror's end offsets and the logs that a recovered quorum keeps depend on this moment.
        let isUrgent = delta.changesMirrors || core.logs.keepsDeletedLogs
        for (id, deleted) in delta.deletedTopics {
            remove(deleted.name, deleted.partitionCount, isUrgent: isUrgent)
            core.metrics.forget(id)
        }
        for (id, change) in delta.topics {
            guard let topic = metadata.topics[id] else { continue }
            // Requests for the new topic must not find the replicas of its predecessor.
            if let count = removing.removeValue(forKey: topic.name) {
                remove(topic.name, count, isUrgent: true)
            }
            // In the same order on all brokers, so that the replicas of a partition appear together.
            update(topic, change.partitions.sorted(), isUrgent: isUrgent)
        }
        for id in delta.remoteLogs {
            if let topic = metadata.topics[id.topicID] { update(topic, [id.partition], isUrgent: true) }
        }
        for resource in delta.configurations where resource.type == .topic {
            if let topic = metadata.topics[resource.name] { reconfigure(topic) }
        }
    }

    /// Deletes the replicas that wait for that.
    func finishRemovals() {
        for partition in queue.partitions
        where core.image(of: partition)?.replicas.contains(core.nodeID) != true { queue.expedite(partition) }
    }

    /// Has a replica of this lane follow the metadata at once.
    package func applyMetadata(to partition: TopicPartition) {
        guard core.knows(partition), let topic = core.metadata.topics[partition.topic] else {
            return applyRoleChange(core.replicas.remove(partition))
        }
        var settings: ReplicaSettings?
        apply(topic, partition.partition, &settings)
    }

    private func remove(_ topic: String, _ partitionCount: Int, isUrgent: Bool) {
        for number in 0..<Int32(clamping: partitionCount) {
            let partition = TopicPartition(topic: topic, partition: number)
            guard broker.owns(partition) else { continue }
            if !isUrgent, core.logs[partition] != nil, queue.postpone(partition, .log) {
                removing[topic] = partitionCount
            } else {
                applyRoleChange(core.replicas.remove(partition))
            }
        }
    }

    /// Existing logs take new settings at once, because retention, compaction and mirrors act on them.
    private func reconfigure(_ topic: TopicImage) {
        var numbers = Array(0..<Int32(topic.partitions.count))
        let first = numbers.partition { core.logs[TopicPartition(topic: topic.name, partition: $0)] != nil }
        update(topic, numbers[first...], isUrgent: true)
        update(topic, numbers[..<first])
    }

    /// Has some replicas of a topic follow the metadata, now or in later turns.
    private func update(_ topic: TopicImage, _ numbers: some Sequence<Int32>, isUrgent: Bool = false) {
        // All clients depend on the few partitions of coordinators.
        let isUrgent = isUrgent || InternalTopics.contains(topic.name)
        var settings: ReplicaSettings?
        var isNumbered = false
        for number in numbers {
            let partition = TopicPartition(topic: topic.name, partition: number)
            let isAssigned = topic.partitions[Int(number)].replicas.contains(core.nodeID)
            // Also for the partitions of other lanes, whose records this one sends.
            if isAssigned, !exchange(&isNumbered, with: true) {
                _ = core.metrics.number(of: topic.id, topic.name)
            }
            guard broker.owns(partition) else { continue }
            let hasLog = core.logs[partition] != nil
            if !isUrgent, isAssigned || hasLog, queue.postpone(partition, isAssigned && hasLog ? .role : .log)
            {
                continue
            }
            apply(topic, number, &settings)
        }
    }

    /// Updates the partitions that this broker leads, although their own metadata are the same.
    func applyLed() {
        let own = core.nodeID
        for topic in core.metadata.topics.all {
            let numbers = 0..<Int32(topic.partitions.count)
            update(topic, numbers.lazy.filter { topic.partitions[Int($0)].leader == own })
        }
    }

    func followDemotions() {
        let demoted = core.metadata.brokers.sorted.filter { !$0.standing.entries.isEmpty }
        let current = Dictionary(uniqueKeysWithValues: demoted.map { ($0.id, $0.standing.entries) })
        let working = Dictionary(
            uniqueKeysWithValues: core.metadata.brokers.sorted.map { ($0.id, $0.directories) })
        defer { (demotions, directories) = (current, working) }
        if current == demotions, working == directories || !broker.hasBegun { return }
        applyLed()
    }

    /// Has the replica of a partition, if this broker has or had one, follow the metadata.
    /// - Parameter known: the topic's settings, which the first partition that needs them reads.
    private func apply(_ topic: TopicImage, _ number: Int32, _ known: inout ReplicaSettings?) {
        let partition = TopicPartition(topic: topic.name, partition: number)
        let image = topic.partitions[Int(number)]
        let isAssigned = image.replicas.contains(core.nodeID)
        // A recovered log may have lost its assignment before its first turn in the queue.
        let exists = core.replicas.role(of: partition) != .absent || core.logs[partition]?.topicID == topic.id
        guard broker.owns(partition), isAssigned || exists, !core.isOffline(partition) else { return }
        // An empty log could not be told from the real one, whose volume may be attached again.
        if !exists, image.leader == PartitionImage.noLeader, image.replicas.count > 1, !hasDirectory(image) {
            return reportDirectory(of: partition)
        }
        let settings = known ?? replicaSettings(of: topic)
        known = settings
        flusher.note(settings.log.flushMilliseconds)
        // Replicas that are being added do not count yet.
        let configured = settings.minimumInSyncReplicas
        let minimum =
            image.addingReplicas.isEmpty ? configured : image.minimumInSyncReplicas(configured)
        var assignment = PartitionAssignment(
            partition: partition, topicID: topic.id, leader: image.leader, leaderEpoch: image.leaderEpoch,
            partitionEpoch: image.partitionEpoch, replicas: image.replicas,
            inSyncReplicas: image.inSyncReplicas, minimumInSyncReplicas: minimum, settings: settings.log)
        assignment.isThrottledAsLeader = settings.throttledLeaders.has(number, core.nodeID)
        assignment.isThrottledAsFollower = settings.throttledFollowers.has(number, core.nodeID)
        assignment.isRelayed = settings.isRelayed
        assignment.isBalancerCopy = image.placement.isBalancing && image.addingReplicas.contains(core.nodeID)
        assignment.topicNumber = isAssigned ? core.metrics.number(of: topic.id, topic.name) : 0
        assignment.settings.isOnlyCopy = core.metadata.isOnlyCopy(image, of: topic.id)
        assignment.isMirrored = core.metadata.mirrors.isReadOnly(topic.id)
        assignment.doubtfulEpoch = image.doubtfulEpoch
        assignment.plannedLeader = image.plannedLeader
        assignment.isDeleted = core.metadata.topics.gracePeriods[topic.id] != nil
        // It has no readers, and may be purged because appends need its space.
        if assignment.isDeleted { assignment.settings.fileDeleteDelayMilliseconds = 0 }
        assignment.hasSteppedDown = core.hasSteppedDown(from: image)
        if core.metadata.completeness(of: image)[image.leader]?.shortfall.contains(.lateStart) == true {
            assignment.leaderStart = .late
        } else if core.metadata.brokers[image.leader]?.comparesItself == false {
            assignment.leaderStart = .unchecked
        }
        if let limits = settings.localRetention {
            assignment.addRemoteTier(limits, core.metadata, hasStorage: broker.hooks.bucket != nil)
        }
        if image.leader == core.nodeID, core.peerView.honorsDemotions {
            assignment.barredReplicas = core.metadata.barredReplicas(of: image, minimum: configured)
        }
        // The high watermark would wait for a follower that had caught up before its disk failed.
        assignment.barredReplicas += image.replicas.filter {
            core.metadata.brokers[$0]?.hasDirectory(of: image) == false
        }
        applyRoleChange(core.replicas.apply(assignment, nodeID: core.nodeID))
        if image.plannedLeader != nil, core.replicas.role(of: partition) == .offline {
            offlineLeaders.add(partition)
        }
        reportDirectory(of: partition)
        reporter.note(partition, image)
        restored.note(partition, image, topic.id)
    }

    private func hasDirectory(_ image: PartitionImage) -> Bool {
        core.metadata.brokers[core.nodeID]?.hasDirectory(of: image) ?? true
    }

    private func applyRoleChange(_ change: RoleChange) {
        broker.handover.noteRole(change)
        for service in broker.services { service.roleChanged(change) }
    }

    /// Gives a replica its role again, because its log has changed; see `LogManager.onLogChanged`.
    func reopen(_ partition: TopicPartition) {
        guard let change = core.replicas.reopen(partition) else { return }
        applyRoleChange(change)
        // Reports the log's directory and what it lacks, or that it is offline.
        if change.current != .offline { applyMetadata(to: partition) }
        if change.current == .offline, core.image(of: partition)?.plannedLeader != nil {
            offlineLeaders.add(partition)
        }
    }

    /// Retries partitions that lack disk space or file descriptors.
    func retryReplicas() {
        for change in core.replicas.retry() { applyRoleChange(change) }
        offlineLeaders.handOver(core, broker.controller)
    }

    /// Reports the log directory of a replica to the controller if the metadata name another (KIP-858).
    func reportDirectory(of partition: TopicPartition) {
        guard let topicID = core.metadata.topics.id(named: partition.topic),
            let directory = core.unreportedDirectory(of: partition)
        else { return }
        broker.controller.perform { $0?.directories.note(partition.partition, of: topicID, in: directory) }
    }
}
