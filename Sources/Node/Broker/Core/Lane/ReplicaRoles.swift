internal import Base
internal import ClusterMetadata
internal import ClusterRules
internal import RecordFormat
internal import Replication
internal import Settings

/// Gives the replicas of a lane the roles and settings that the metadata have for them.
final class ReplicaRoles {
    private unowned let broker: BrokerLane
    private let core: LaneCore
    let reporter: ReplicaReporter
    private let flusher: LogFlusher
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
        flusher = LogFlusher(core.lane, core.logs)
        reporter = ReplicaReporter(core, broker.controller)
    }

    func applyAll() { for topic in core.metadata.topics.all { applyAll(topic) } }

    /// Whether some logs may still have the broker's previous settings.
    var hasOutdatedSettings: Bool { !outdated.isEmpty }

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
            applyAll(topic)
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
        for (id, deleted) in delta.deletedTopics {
            remove(deleted.name, deleted.partitionCount)
            core.metrics.forget(id)
        }
        for (id, change) in delta.topics {
            guard let topic = metadata.topics[id] else { continue }
            var settings: ReplicaSettings?
            for number in change.partitions { apply(topic, number, &settings) }
        }
        for id in delta.remoteLogs {
            guard let topic = metadata.topics[id.topicID] else { continue }
            var settings: ReplicaSettings?
            apply(topic, id.partition, &settings)
        }
        for resource in delta.configurations where resource.type == .topic {
            if let topic = metadata.topics[resource.name] { applyAll(topic) }
        }
    }

    /// Has a replica that comes from another lane follow this lane's metadata.
    func applyMetadata(to partition: TopicPartition) {
        guard core.knows(partition), let topic = core.metadata.topics[partition.topic] else {
            return applyRoleChange(core.replicas.remove(partition))
        }
        var settings: ReplicaSettings?
        apply(topic, partition.partition, &settings)
    }

    private func remove(_ topic: String, _ partitionCount: Int) {
        for number in 0..<Int32(clamping: partitionCount) {
            let partition = TopicPartition(topic: topic, partition: number)
            if broker.owns(partition) { applyRoleChange(core.replicas.remove(partition)) }
        }
    }

    private func applyAll(_ topic: TopicImage) {
        var settings: ReplicaSettings?
        for number in topic.partitions.indices { apply(topic, Int32(number), &settings) }
    }

    /// Updates the partitions that this broker leads, although their own metadata are the same.
    func applyLed() {
        for topic in core.metadata.topics.all {
            var settings: ReplicaSettings?
            for number in topic.partitions.indices where topic.partitions[number].leader == core.nodeID {
                apply(topic, Int32(number), &settings)
            }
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
        // Also for the partitions of other lanes, whose records this one sends.
        let topicNumber =
            image.replicas.contains(core.nodeID) ? core.metrics.number(of: topic.id, topic.name) : 0
        guard broker.owns(partition),
            image.replicas.contains(core.nodeID) || core.replicas.role(of: partition) != .absent,
            !core.isOffline(partition)
        else { return }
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
        assignment.isBalancerCopy = image.placement.isBalancing && image.addingReplicas.contains(core.nodeID)
        assignment.topicNumber = topicNumber
        assignment.settings.isOnlyCopy = core.metadata.isOnlyCopy(image, of: topic.id)
        assignment.isMirrored = core.metadata.mirrors.isReadOnly(topic.id)
        assignment.hasSteppedDown = core.hasSteppedDown(from: image)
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
        if !broker.hasBegun { reporter.examineRecovered(partition, image) }
        applyRoleChange(core.replicas.apply(assignment, nodeID: core.nodeID))
        reportDirectory(of: partition)
        reporter.note(partition, image)
    }

    private func applyRoleChange(_ change: RoleChange) {
        if broker.handover.isActive && change.current != .leader { broker.handover.release(change.partition) }
        for service in broker.services { service.roleChanged(change) }
    }

    /// Retries partitions that lack disk space or file descriptors.
    func retryReplicas() { for change in core.replicas.retry() { applyRoleChange(change) } }

    /// Reports the log directory of a replica to the controller if the metadata name another (KIP-858).
    func reportDirectory(of partition: TopicPartition) {
        guard let topicID = core.metadata.topics.id(named: partition.topic),
            let directory = core.unreportedDirectory(of: partition)
        else { return }
        broker.controller.perform { $0?.directories.note(partition.partition, of: topicID, in: directory) }
    }
}
