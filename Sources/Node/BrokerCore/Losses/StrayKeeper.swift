internal import Base
internal import ClusterMetadata
internal import LogStorage
internal import RaftController
internal import RecordFormat
internal import Replication
internal import Settings
internal import Transport

/// Looks after the `-stray` folders of one log directory: measures them for health, removes those of deleted
/// topics, and keeps set-aside records within their bounds. A directory without any is listed once. On the
/// first lane.
final class StrayKeeper {
    private unowned let broker: BrokerLane
    private let directory: LogDirectory
    /// Nil while a worker has it.
    private var expiry: StrayExpiry? = StrayExpiry()
    /// The metadata of the start, until the first look. A reassignment may end before that.
    private var startImage: MetadataImage?
    /// The calls since the last look.
    private var callCount = 0
    private var eagerUntilMilliseconds: Int64 = 0

    /// For this long after a loss every call looks, because the replica may be copying the records again.
    private static let recentLossMilliseconds: Int64 = 60_000

    init(_ directory: LogDirectory, _ broker: BrokerLane) {
        self.directory = directory
        self.broker = broker
        startImage = broker.core.metadata
    }

    private var lossWatch: LossWatch? { broker.siblings.watches[LossWatch.self] }

    /// Call it about once a second.
    func tick() {
        callCount += 1
        let (strays, now) = (directory.strays, broker.core.lane.timeSource.wallClockMilliseconds())
        // A look reads all names of the directory, so a large one is looked at less often.
        let isDue = callCount >= min(5 + strays.nameCount / 100, 60) || now < eagerUntilMilliseconds
        if isDue && strays.hasFolders { look() } else { lookIfOutdated() }
    }

    func lookIfOutdated() { if directory.strays.isOutdated { look() } }

    private func look() {
        guard directory.failure == nil, let controller = broker.controller.host?.controller,
            let earlier = expiry.take()
        else { return }
        callCount = 0
        let (core, strays) = (broker.core, directory.strays)
        let facts = StrayExpiry.Facts(
            image: core.metadata, offset: core.metadataOffset, settings: core.settings,
            deletions: RecordedDeletions(controller), nowMilliseconds: core.clock.clusterTime().forExpiry)
        let (nodeID, images) = (core.nodeID, [facts.image, startImage.take()].compactMap(\.self))
        core.coldReads.run(.strays(in: directory.path)) { rest -> (StrayExpiry, Bool, [StrayFolder]) in
            var expiry = earlier
            strays.list()
            strays.summarize {
                rest(0)
            } isReplicated: { folder in
                // The others have the records, or report their own loss. Those added later copy the loss.
                folder.reason != .shorterLeader
                    && images.allSatisfy { folder.mayBeCopiedAgain($0, nodeID: nodeID) }
            }
            expiry.removeExpired(of: strays, facts)
            strays.limitSpace(percent: facts.settings[BrokerSettings.setAsidePercent])
            let losses = strays.known.filter(\.isLoss)
            let doubtful = losses.filter { $0.mayBeCopiedAgain(facts.image, nodeID: nodeID) }
            return (expiry, !losses.isEmpty, doubtful)
        } then: { [weak self] expiry, hasLosses, doubtful in
            self?.expiry = expiry
            for folder in doubtful { self?.reconsiderLoss(folder) }
            self?.lossWatch?.noteLook(hasLosses: hasLosses)
        }
    }

    /// Ends the report of a loss if the replica has copied the records again.
    private func reconsiderLoss(_ folder: StrayFolder) {
        guard let summary = folder.summary, !summary.offsets.isEmpty else { return }
        eagerUntilMilliseconds = max(
            eagerUntilMilliseconds, folder.timeMilliseconds.addingSaturated(Self.recentLossMilliseconds))
        guard let topic = folder.topicID.flatMap({ broker.core.metadata.topics[$0] }) else { return }
        let partition = TopicPartition(topic: topic.name, partition: folder.partition.partition)
        let (nodeID, image) = (broker.core.nodeID, broker.core.metadata.topics[topic.id, partition.partition])
        let stillCopies = image.map { $0.replicas.contains(nodeID) && !$0.inSyncReplicas.contains(nodeID) }
        broker.gatherFromLogs(
            [partition], partition: { $0 }, failed: { _ in false },
            work: { owner, partition, access throws(ReplicaError) in
                try Self.isCommitted(summary, in: owner.core.logs[partition], access)
            },
            done: { [weak self] isCommitted in
                if isCommitted[0] {
                    self?.clearLoss(folder)
                } else if stillCopies == false {
                    self?.lossWatch?.confirm(folder)
                }
            })
    }

    private static func isCommitted(_ summary: SetAsideSummary, in log: PartitionLog?, _ access: DiskAccess)
        throws(ReplicaError) -> Bool
    {
        guard let log else { return false }
        do { return try summary.isCommitted(in: log, access) } catch { throw .log(log.partition, error) }
    }

    private func clearLoss(_ folder: StrayFolder) {
        broker.core.coldReads.run(.strays(in: directory.path)) { [directory] _ in
            directory.strays.clearLoss(of: folder)
        } then: { _ in
        }
    }
}

extension StrayFolder {
    /// Whether another replica may have the records of a loss.
    func mayBeCopiedAgain(_ image: MetadataImage, nodeID: Int32) -> Bool {
        // These reasons say that no replica had the records.
        if [.missingEnd, .amidDamage].contains(reason) || reason?.isOfVolume == true { return false }
        // The missing frames of a journal may have been of any partition.
        if isOfJournal {
            return !image.topics.all.contains { $0.partitions.contains { $0.isOnlyReplica(nodeID) } }
        }
        guard let current = topicID.flatMap({ image.topics[$0, partition.partition] }) else { return false }
        return current.replicas.count > 1 && !current.isOnlyReplica(nodeID)
    }
}
