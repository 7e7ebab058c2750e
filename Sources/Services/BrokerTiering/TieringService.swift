internal import Base
internal import BrokerCoordinators
internal import BrokerCore
internal import ClusterMetadata
internal import ClusterRules
internal import LogStorage
internal import ObjectStore
internal import RaftController
internal import RecordFormat
internal import RemoteLog
internal import Replication
internal import Settings
internal import Transport

/// Tiered storage on one lane of a broker with `dmq.remote.storage.url`. Its timer runs once the cluster has
/// a tiered topic.
package final class TieringService: LaneService, TimerHandler, @unchecked Sendable {
    // @unchecked: touched on its lane only.
    let core: LaneCore
    let storage: RemoteStorage
    let reads: RemoteReads
    private unowned let broker: BrokerLane
    let describer: BucketDescriber
    private let schemas: SchemaUploader
    private lazy var purger = FolderPurger(self)
    /// Only the first lane has it.
    private var ownership: BucketOwnership?
    private var leaders: [TopicPartition: TieredLeader] = [:]
    /// One for each tiered replica of this lane.
    private(set) var verifiers: [TopicPartition: SegmentVerifier] = [:]
    /// The followers whose producer state is being downloaded.
    private var skipping: Set<TopicPartition> = []
    /// At most one for each partition and leader epoch.
    private var waitingCommits = Backlog<(command: CommitRemoteLog, done: (CommandRefusal?) -> Void)>()
    private var runningCommitCount = 0
    private var isTickDue = false
    private var isReviewDue = false
    private var hasEnded = false

    /// Thousands of partitions must not crowd out the other commands for the controller.
    private static let runningCommitLimit = 4

    static let apis = CommitRemoteLog.served

    static func openResource(_ configuration: BrokerConfiguration, logger: Logger) throws(BrokerStartError)
        -> (any Sendable)?
    {
        try RemoteStorage.open(configuration, logger: logger)
    }

    static func metrics(of node: BrokerLanes) -> (any ServiceMetrics)? { TieringMetrics(of: node) }

    init?(_ broker: BrokerLane) {
        guard let storage = broker.siblings.remoteStorage else { return nil }
        self.broker = broker
        self.storage = storage
        core = broker.core
        reads = RemoteReads(broker, storage)
        describer = BucketDescriber(broker.core, storage)
        schemas = SchemaUploader(broker, storage)
        broker.hooks.bucket = self
        if broker.index == 0, storage.hasPassedCheck { ProvenStore(core.configuration).record() }
    }

    var threads: (any ServiceThreads)? { storage }
    var hasOutdatedSettings: Bool { broker.roles.hasOutdatedSettings }

    var findings: [Finding] {
        guard broker.index == 0 else { return [] }
        if storage.isSuperseded { return [.ofSupersededBucket(storage.store.url)] }
        return storage.store.remedyForKeptVersions.map {
            [.ofKeptVersions(in: storage.store.url, remedy: $0)]
        }
            ?? []
    }

    func begin() {
        settingsChanged()
        if broker.index == 0 { ownership = BucketOwnership(self) }
        core.replicas.onUploadedRecords { [weak self] in self?.prepareSkip(of: $0) }
        scheduleReviewOfVersions()
        scheduleTick()
    }

    func settingsChanged() {
        storage.uploadThrottle.setRate(core.settings[BrokerSettings.remoteCopyRate])
        storage.cache.throttle.setRate(core.settings[BrokerSettings.remoteFetchRate])
        storage.cache.chunks.withLock { $0.capacity = core.settings[BrokerSettings.remoteCacheBytes] }
    }

    func metadataChanged(_ delta: MetadataDelta) {
        ownership?.metadataChanged()
        describer.noteChange(delta)
        if !delta.deletedTopics.isEmpty || !delta.configurations.isEmpty || !delta.changedBrokers.isEmpty {
            purger.noteChange()
        }
        scheduleTick()
    }

    /// Also called after each change of a partition's manifest or settings.
    func roleChanged(_ change: RoleChange) {
        let partition = change.partition
        if leaders[partition]?.isCurrent == false { leaders.removeValue(forKey: partition)?.end() }
        if !hasEnded, core.logs[partition]?.isTiered == true {
            if verifiers[partition] == nil { verifiers[partition] = SegmentVerifier(partition, self) }
            verifiers[partition]?.followMetadata()
        }
        guard change.current == .leader, !hasEnded else { return }
        if leaders[partition] == nil { leaders[partition] = TieredLeader(partition, self) }
        leaders[partition]?.followMetadata()
        scheduleTick()
    }

    func end() {
        hasEnded = true
        ownership = nil
        for leader in leaders.values { leader.end() }
        leaders = [:]
        for verifier in verifiers.values { verifier.end() }
        verifiers = [:]
        describer.end()
        schemas.end()
        waitingCommits.removeAll()
        reads.end()
    }

    // MARK: Periodic work

    private func scheduleTick() {
        let image = core.metadata.remoteLogs
        guard !isTickDue, !leaders.isEmpty || image.archive != nil || !image.logs.isEmpty else { return }
        isTickDue = true
        let period = core.settings[BrokerSettings.remoteTaskMilliseconds]
        _ = core.lane.schedule(at: core.lane.nextMoment(everyMilliseconds: period), self)
    }

    func timerFired(_ tag: UInt64) {
        if hasEnded { return }
        isTickDue = false
        scheduleTick()
        for (partition, leader) in leaders {
            // A move to another lane is no change of roles.
            if leader.isCurrent { leader.tick() } else { leaders.removeValue(forKey: partition)?.end() }
        }
        for (partition, verifier) in verifiers {
            if verifier.isCurrent { verifier.tick() } else { verifiers.removeValue(forKey: partition)?.end() }
        }
        describer.describeGroups(broker.service(GroupService.self))
        guard broker.index == 0 else { return }
        reads.trimCache()
        scheduleReviewOfVersions()
        ownership?.tick()
        schemas.tick()
        describer.describeTopics(isInCharge: isInCharge)
        guard isInCharge else { return }
        describer.writeHeartbeat()
        purger.tick()
    }

    /// A broker without uploads would otherwise never see that an operator has added a lifecycle rule.
    private func scheduleReviewOfVersions() {
        guard broker.index == 0, !isReviewDue, !hasEnded, storage.store.remedyForKeptVersions != nil else {
            return
        }
        isReviewDue = true
        core.lane.schedule(afterMilliseconds: core.settings[BrokerSettings.remoteTaskMilliseconds]) {
            [weak self] in
            guard let self, !hasEnded else { return }
            storage.run(.upkeep, for: core.lane) {
                $0.store.reviewKeptVersions()
            } then: { [weak self] _ in
                self?.isReviewDue = false
                self?.scheduleReviewOfVersions()
            }
        }
    }

    /// One lane of one broker does what the cluster needs once. Two that both think so do no harm.
    var isInCharge: Bool {
        broker.index == 0 && core.metadata.brokers.sorted.first(where: \.isActive)?.id == core.nodeID
    }

    // MARK: Damage

    func verifyBucket(then: @escaping () -> Void) {
        describer.verify(broker.service(GroupService.self), describesTopics: isInCharge) { [self] in
            schemas.verify { [self] in verifyPartitions(Array(verifiers.keys)[...], then: then) }
        }
    }

    private func verifyPartitions(_ partitions: ArraySlice<TopicPartition>, then: @escaping () -> Void) {
        if hasEnded { return }
        // In a later turn, so that partitions without work do not deepen the stack.
        core.lane.schedule(afterMilliseconds: 0) { [self] in
            guard let partition = partitions.first else { return then() }
            let next = { [self] in verifyPartitions(partitions.dropFirst(), then: then) }
            guard let verifier = verifiers[partition] else { return next() }
            verifier.scrub { [self] in
                if let leader = leaders[partition] { leader.verifyManifest(then: next) } else { next() }
            }
        }
    }

    /// An upload or a repair of the bucket could not read the local records from `offset` on. That is no
    /// failure of the store, and the caller tries again later.
    func reportLocalDamage(in partition: TopicPartition, from offset: Offset, reason: String) {
        core.logs[partition]?.repairs.suspectSegment(at: offset)
        core.logger.log(
            .error, "local segment not readable for its upload",
            [LogField("partition", partition), LogField("offset", offset), LogField("reason", reason)])
    }

    // MARK: Commits

    /// - Parameter done: called on this lane, with nil after a success.
    func commit(_ command: CommitRemoteLog, done: @escaping (CommandRefusal?) -> Void) {
        waitingCommits.append((command, done))
        sendCommits()
    }

    private func sendCommits() {
        while !hasEnded, runningCommitCount < Self.runningCommitLimit, let next = waitingCommits.removeFirst()
        {
            runningCommitCount += 1
            nonisolated(unsafe) let done = next.done
            broker.controller.send(next.command, on: core.lane) { [self] result in
                // In a later turn, because a refusal may come at once.
                _ = core.lane.submit { [self] in
                    runningCommitCount -= 1
                    if case .failure(let refusal) = result { done(refusal) } else { done(nil) }
                    sendCommits()
                }
            }
        }
    }

    func deleteRecords(of partition: TopicPartition, before offset: Offset) {
        leaders[partition]?.deleteRecords(before: offset)
    }

    // MARK: Followers

    private func prepareSkip(of follower: FollowerReplica) {
        let partition = follower.partition
        guard let log = CommittedLog(partition, core.metadata), skipping.insert(partition).inserted else {
            return
        }
        let end = log.manifest.endOffset
        storage.run(.searches, for: core.lane) { storage -> [ProducerEntry] in
            // This cluster assigns the producer IDs of a restored one again.
            guard let last = log.manifest.last, end > log.manifest.restoredEndOffset else { return [] }
            return try storage.reader.index(of: last, log.keys).producers
        } then: { [self, weak follower] result in
            skipping.remove(partition)
            guard let follower, case .success(let producers) = result else { return }
            core.replicas.skip(follower, to: end, producers: producers, now: core.monotonicTime)
        }
    }
}
