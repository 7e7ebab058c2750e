internal import Base
package import ClusterMetadata
package import KafkaProtocol
internal import LogStorage
package import RaftController
package import RecordFormat
internal import Settings
internal import Transport

/// Tells the controller what the logs of a lane lack (`Completeness`), and where they end while their
/// partitions wait for a comparison. It reports until the metadata agree with the logs.
package final class ReplicaReporter: @unchecked Sendable {
    // @unchecked: touched on its lane only.

    /// A replica that is incomplete, counts as incomplete, or is being compared.
    private struct Watch {
        /// Since when the partition waits for a comparison.
        var comparisonStart: Duration?
        /// Whether `Shortfall.lostEnd` has yet to be reported. The metadata keep it from then on.
        var hasLostEnd = false
        /// Whether the checks have begun for which `Shortfall.unverified` asks.
        var isVerifying = false
        /// The last shortfall that a controller has answered, and when it may be sent again.
        var answered: (shortfall: Shortfall, repeatTime: Duration)?
    }

    private let core: LaneCore
    private let controller: ControllerAccess
    private var watches = PartitionTable<Watch>()
    private var timer: TimerID?
    private var isAsking = false
    private var whenReported: (() -> Void)?

    /// The most partitions in one request; the rest goes with the next.
    private static let batchCount = 1000
    private static let pauseMilliseconds: Int64 = 100
    /// The time that an accepted report gets to appear in this lane's metadata.
    private static let acceptedPause: Duration = .seconds(1)
    /// Controllers of Kafka and of earlier releases refuse each shortfall, and log that.
    private static let refusedPause: Duration = .seconds(10)

    init(_ core: LaneCore, _ controller: ControllerAccess) {
        self.core = core
        self.controller = controller
    }

    // MARK: Events

    /// The metadata or the log of a partition of this lane have changed.
    package func note(_ partition: TopicPartition, _ image: PartitionImage) {
        guard needsWatch(partition, image) else {
            if !watches.isEmpty { watches[partition] = nil }
            return
        }
        var watch = watches[partition] ?? Watch()
        if !isCompared(image) {
            watch.comparisonStart = nil
        } else if watch.comparisonStart == nil {
            if !watches.values.contains(where: { $0.comparisonStart != nil }) {
                core.logger.log(
                    .info, "waiting for other replicas to compare logs",
                    [LogField("partition", partition), LogField("replicas", image.eligibleLeaders)])
            }
            watch.comparisonStart = core.monotonicTime
        }
        let unverified = isUnverified(image) ? core.logs[partition] : nil
        let wasVerifying = exchange(&watch.isVerifying, with: unverified != nil)
        if dueShortfall(partition, image, watch) == nil { watch.answered = nil }
        watches[partition] = watch
        if !wasVerifying { unverified?.suspectAllSegments() }
        if !isAsking { report(afterMilliseconds: 0) }
    }

    /// Finds out whether a replica is empty or outdated although the controller may elect it. Call this at
    /// the start, before a missing log is created.
    func examineRecovered(_ partition: TopicPartition, _ image: PartitionImage) {
        guard image.replicas.count > 1, let broker = core.metadata.brokers[core.nodeID],
            broker.lastUnfencedEpoch < broker.epoch, broker.hasDirectory(of: image),
            image.leader == PartitionImage.noLeader || image.electableReplicas.contains(core.nodeID)
        else { return }
        let store = core.logs.store
        let directories =
            core.logs[partition].flatMap { store.opened($0.directory) }.map { [$0] } ?? store.directories
        let epoch =
            directories.map { max($0.lastBrokerEpoch ?? -1, $0.cleanShutdown?.brokerEpoch ?? -1) }.max() ?? -1
        let isOutdated = epoch >= 0 && epoch < broker.lastUnfencedEpoch
        // A crash may also take the folder of a log that was never written, but only a comparison shows that.
        let isLost = core.logs[partition] == nil
        // After a crash, a log without its last segment knows only where it ended at the last checkpoint.
        let endsInHole =
            core.logs[partition].map { $0.damagedRanges.last?.upperBound == $0.logEndOffset } ?? false
        guard isOutdated || isLost || endsInHole && store.cleanShutdown == nil else { return }
        core.logger.log(
            .warn, "log may have lost its last records", [LogField("partition", partition)])
        watches[partition] = Watch(hasLostEnd: true)
    }

    /// Calls `done` when a controller has answered the reports of all that the logs lack now.
    package func afterShortfallsAreReported(_ done: @escaping () -> Void) {
        whenReported = done
        if !isAsking { report() }
    }

    // MARK: What is due

    private func needsWatch(_ partition: TopicPartition, _ image: PartitionImage) -> Bool {
        guard image.replicas.contains(core.nodeID) else { return false }
        return isCompared(image) || image.reports.contains { $0.nodeID == core.nodeID }
            || hasHoles(partition, image) || watches[partition]?.hasLostEnd == true
    }

    /// The controller has no choice to make about a partition's only replica.
    private func hasHoles(_ partition: TopicPartition, _ image: PartitionImage) -> Bool {
        image.replicas.count > 1 && core.logs[partition]?.lacksRecords == true
    }

    private func isUnverified(_ image: PartitionImage) -> Bool {
        image.reports.contains { $0.nodeID == core.nodeID && $0.shortfall.contains(.unverified) }
    }

    private func isCompared(_ image: PartitionImage) -> Bool {
        guard image.leader == PartitionImage.noLeader else { return false }
        if image.eligibleLeaders.count > 1,
            image.crashedReplicas.contains(where: { $0.nodeID == core.nodeID })
        {
            return true
        }
        let doubted = core.metadata.completeness(of: image).doubted(
            among: image.electableReplicas, eligible: image.eligibleLeaders, crashed: image.crashedReplicas)
        return !doubted.isEmpty
    }

    /// What the replica lacks; nil if the metadata say so already.
    private func dueShortfall(_ partition: TopicPartition, _ image: PartitionImage, _ watch: Watch)
        -> Shortfall?
    {
        var present: Shortfall = hasHoles(partition, image) ? .holes : []
        if isUnverified(image), !watch.isVerifying || core.logs[partition]?.isWholeOnDisk != true {
            present.insert(.unverified)
        }
        if watch.hasLostEnd { return present.union(.lostEnd) }
        guard core.logs[partition] != nil else { return nil }
        guard let known = image.reports.first(where: { $0.nodeID == core.nodeID }) else {
            return present.isEmpty ? nil : present
        }
        return known.brokerEpoch == core.brokerEpoch && known.shortfall.subtracting(.lostEnd) == present
            ? nil : present
    }

    private func dueEnd(_ partition: TopicPartition, _ image: PartitionImage, _ watch: Watch) -> LogEndReport?
    {
        guard let start = watch.comparisonStart, let log = core.logs[partition], log.directory.failure == nil
        else { return nil }
        let timeout: Duration = .milliseconds(core.settings[BrokerSettings.replicaComparisonMilliseconds])
        let isOverdue = core.monotonicTime - start >= timeout
        let known =
            core.metadata.completeness(of: image)[core.nodeID]?.logEnd
            ?? image.crashedReplicas.first { $0.nodeID == core.nodeID }?.logEnd
        let (epoch, offset) = log.comparableEnd
        let end = LogEnd(epoch: epoch, offset: offset)
        return known != end || isOverdue ? LogEndReport(end, isOverdue: isOverdue) : nil
    }

    /// The shortfalls come first, so that repeated log ends cannot keep them out of the requests.
    private func dueChanges() -> [AlterPartition.Change] {
        var (shortfalls, ends): ([AlterPartition.Change], [AlterPartition.Change]) = ([], [])
        for (partition, watch) in watches {
            guard let topicID = core.metadata.topics.id(named: partition.topic),
                let image = core.metadata.topics[topicID, partition.partition], needsWatch(partition, image)
            else {
                watches[partition] = nil
                continue
            }
            var change = AlterPartition.Change(
                topicID: topicID, partition: partition.partition, leaderEpoch: image.leaderEpoch,
                partitionEpoch: image.partitionEpoch, inSyncReplicas: [:])
            change.report = dueEnd(partition, image, watch)
            change.shortfall = dueShortfall(partition, image, watch)
            if let last = watch.answered, last.shortfall == change.shortfall,
                core.monotonicTime < last.repeatTime
            {
                change.shortfall = nil
            }
            if change.shortfall != nil {
                shortfalls.append(change)
            } else if change.report != nil {
                ends.append(change)
            }
        }
        return Array((shortfalls + ends).prefix(Self.batchCount))
    }

    // MARK: Requests

    private func report(afterMilliseconds milliseconds: Int64) {
        if let timer = timer.take() { core.lane.cancel(timer) }
        if watches.isEmpty, whenReported == nil { return }
        timer = core.lane.schedule(afterMilliseconds: milliseconds) { [weak self] in
            self?.timer = nil
            self?.report()
        }
    }

    private func report() {
        if isAsking { return }
        let changes = dueChanges()
        if changes.first?.shortfall == nil { whenReported.take()?() }
        if changes.isEmpty { return report(afterMilliseconds: Self.pauseMilliseconds) }
        isAsking = true
        let command = AlterPartition(brokerID: core.nodeID, brokerEpoch: core.brokerEpoch, changes: changes)
        controller.send(command, on: core.lane) { [self] result in
            isAsking = false
            switch result {
            case .success(let outcomes):
                let isAccepted = outcomes.contains { (try? $0.result.get()) != nil }
                noteAnswer(to: changes, pause: isAccepted ? Self.acceptedPause : Self.refusedPause)
                if whenReported != nil { return report() }
            case .failure(let refusal):
                // Such a broker has to register again, which it does only when it serves.
                if refusal.code == .staleBrokerEpoch || refusal.code == .brokerIDNotRegistered {
                    whenReported.take()?()
                }
            }
            report(afterMilliseconds: Self.pauseMilliseconds)
        }
    }

    private func noteAnswer(to changes: [AlterPartition.Change], pause: Duration) {
        for change in changes {
            guard let shortfall = change.shortfall, let topic = core.metadata.topics[change.topicID] else {
                continue
            }
            let partition = TopicPartition(topic: topic.name, partition: change.partition)
            watches[partition]?.hasLostEnd = false
            watches[partition]?.answered = (shortfall, core.monotonicTime + pause)
        }
    }
}

/// A `LogEndReport` as a tagged field in a partition of AlterPartition: the leader epoch in four bytes, the
/// offset in eight, big endian, and a byte that is 1 if the report is overdue.
extension LogEndField {
    static func make(_ report: LogEndReport) -> UnknownTaggedField {
        var writer = ByteWriter()
        writer.write(report.logEnd.epoch.rawValue)
        writer.write(report.logEnd.offset.rawValue)
        writer.write(UInt8(report.isOverdue ? 1 : 0))
        return make(bytes: writer.bytes)
    }

    package static func read(_ fields: [UnknownTaggedField]) -> LogEndReport? {
        guard let bytes = bytes(in: fields) else { return nil }
        var reader = ByteReader(bytes.span.bytes)
        guard let epoch = try? reader.read(Int32.self), let offset = try? reader.read(Int64.self),
            let flag = try? reader.read(UInt8.self), offset >= 0
        else { return nil }
        return LogEndReport(LogEnd(epoch: LeaderEpoch(epoch), offset: Offset(offset)), isOverdue: flag == 1)
    }
}
