internal import Base
package import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import RaftController
package import RecordFormat
internal import Replication
internal import Settings
internal import Transport

/// Tells the controller what the logs of a lane lack (`Completeness`), and where they end while their
/// partitions have no leader. It reports until the metadata agree with the logs.
package final class ReplicaReporter: @unchecked Sendable {
    // @unchecked: touched on its lane only.

    /// A replica that is incomplete, counts as incomplete, or is being compared.
    private struct Watch {
        /// Since when the partition waits for absent replicas.
        var comparisonStart: Duration?
        /// Since when it waits for the ends of starting or running ones.
        var waitStart: Duration?
        /// Whether the end has to be reported before the broker is unfenced, because no election would wait
        /// for it.
        var isEndUrgent = false
        /// Whether `Shortfall.lostEnd` has yet to be reported. The metadata keep it from then on.
        var hasLostEnd = false
        /// Whether the checks have begun for which `Shortfall.unverified` asks.
        var isVerifying = false
        /// The last shortfall that a controller has answered, and when it may be sent again.
        var answered: (shortfall: Shortfall, repeatTime: Duration)?
        /// The same for the log end.
        var answeredEnd: (report: LogEndReport, leaderEpoch: LeaderEpoch, repeatTime: Duration)?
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
    /// Controllers of Kafka refuse each shortfall, and log that.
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
        watch.waitStart =
            showsEnd(image, watch) && lacksEnds(image) ? watch.waitStart ?? core.monotonicTime : nil
        let unverified = isUnverified(image) ? core.logs[partition] : nil
        let wasVerifying = exchange(&watch.isVerifying, with: unverified != nil)
        if dueShortfall(partition, image, watch) == nil { watch.answered = nil }
        watches[partition] = watch
        if !wasVerifying { unverified?.repairs.suspectAllSegments() }
        if !isAsking { report(afterMilliseconds: 0) }
    }

    /// Finds out whether a replica is empty or outdated although the controller may elect it. Call this at
    /// the start, before a missing log is created.
    func examineRecovered(_ partition: TopicPartition, _ image: PartitionImage) {
        // Only the first recovery after the loss can see this. From then on the metadata remember it.
        if core.metadata.completeness(of: image)[core.nodeID]?.shortfall.contains(.lateStart) == true {
            core.logs[partition]?.retention.startsLate = true
        }
        if image.replicas.count == 1 { core.logs[partition]?.retention.startsLate = false }
        guard image.replicas.count > 1, let broker = core.metadata.brokers[core.nodeID], broker.isStarting,
            image.leader == PartitionImage.noLeader || image.electableReplicas.contains(core.nodeID)
        else { return }
        let store = core.logs.store
        let hasCrashedInSync = store.cleanShutdown == nil && image.inSyncReplicas.contains(core.nodeID)
        if core.logs[partition] != nil, hasCrashedInSync || !broker.hasDirectory(of: image) {
            watches[partition] = Watch(isEndUrgent: true)
        }
        guard broker.hasDirectory(of: image) else { return }
        let directories =
            core.logs[partition].flatMap { store.opened($0.directory) }.map { [$0] } ?? store.directories
        let isOutdated = broker.hasServed(after: directories)
        // A crash may also take the folder of a log that was never written, but only a comparison shows that.
        let isLost = core.logs[partition] == nil
        let lacksJournal = directories.contains(where: \.lacksJournal)
        let hasUnknownEnd = core.logs[partition].map(store.hasUnknownEnd) ?? false
        guard isOutdated || isLost || lacksJournal || hasUnknownEnd else { return }
        core.logger.log(
            .warn, "log may have lost its last records", [LogField("partition", partition)])
        watches[partition] = Watch(hasLostEnd: true)
    }

    /// Calls `done` when a controller has answered the reports of all that the logs lack now.
    package func afterShortfallsAreReported(_ done: @escaping () -> Void) {
        whenReported = done
        if !isAsking { report() }
    }

    /// The partitions whose logs have `Shortfall.lateStart`.
    var lateStarts: [TopicPartition] {
        watches.map(\.0).filter { core.logs[$0]?.retention.startsLate == true }
    }

    // MARK: What is due

    private func needsWatch(_ partition: TopicPartition, _ image: PartitionImage) -> Bool {
        guard image.replicas.contains(core.nodeID) else { return false }
        return isCompared(image)
            || image.reports.contains { $0.nodeID == core.nodeID && !$0.shortfall.isEmpty }
            || hasHoles(partition, image) || watches[partition]?.hasLostEnd == true
            || showsEnd(image, watches[partition]) && lacksEnds(image)
            || core.replicas.reviewLateStart(of: partition)
    }

    /// The controller has no choice to make about a partition's only replica.
    private func hasHoles(_ partition: TopicPartition, _ image: PartitionImage) -> Bool {
        image.replicas.count > 1 && core.logs[partition]?.repairs.lacksRecords == true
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
        if core.replicas.reviewLateStart(of: partition) { present.insert(.lateStart) }
        if isUnverified(image), !watch.isVerifying || core.logs[partition]?.repairs.isWholeOnDisk != true {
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

    /// Whether an election may ask for the end of this log. One that would be elected at once stays silent.
    private func showsEnd(_ image: PartitionImage, _ watch: Watch?) -> Bool {
        guard image.leader == PartitionImage.noLeader, image.replicas.count > 1 else { return false }
        let id = core.nodeID
        return watch?.isEndUrgent == true || watch?.comparisonStart != nil
            || !image.inSyncReplicas.contains(id) && !image.eligibleLeaders.contains(id)
            || image.crashedReplicas.contains { $0.nodeID == id }
            || core.metadata.completeness(of: image)[id]?.logEnd != nil
    }

    /// Whether an election may be waiting for the end of any replica, this one included.
    private func lacksEnds(_ image: PartitionImage) -> Bool {
        if image.electableReplicas.contains(core.nodeID) { return true }
        let completeness = core.metadata.completeness(of: image)
        return image.replicas.contains { id in
            guard let broker = core.metadata.brokers[id], broker.reportsLogEnds else { return false }
            let isAsked = id == core.nodeID || broker.isActive && broker.hasDirectory(of: image)
            return broker.isStarting || isAsked && !completeness.hasReportedEnd(id)
        }
    }

    private func dueEnd(_ partition: TopicPartition, _ image: PartitionImage, _ watch: Watch) -> LogEndReport?
    {
        guard showsEnd(image, watch), let log = core.logs[partition], log.directory.failure == nil
        else { return nil }
        let timeout: Duration = .milliseconds(core.settings[BrokerSettings.replicaComparisonMilliseconds])
        func isOver(_ start: Duration?) -> Bool { start.map { core.monotonicTime - $0 >= timeout } ?? false }
        let completeness = core.metadata.completeness(of: image)
        let (epoch, offset) = log.comparableEnd
        var report = LogEndReport(
            LogEnd(epoch: epoch, offset: offset), isOverdue: isOver(watch.comparisonStart))
        report.hasWaited = isOver(watch.waitStart)
        report.coveredEnds = completeness.epochsToCover(by: report.logEnd).map {
            LogEnd(epoch: $0, offset: log.coveredOffset(in: $0))
        }
        if report.isOverdue { return report }
        if let last = watch.answeredEnd, last.report == report, last.leaderEpoch == image.leaderEpoch,
            core.monotonicTime < last.repeatTime
        {
            return nil
        }
        let isKnown =
            completeness[core.nodeID]?.logEnd == report.logEnd && completeness.hasReportedEnd(core.nodeID)
        // A replica that is not electable wins a comparison only by a report of its own.
        let isOutsider = watch.comparisonStart != nil && !image.electableReplicas.contains(core.nodeID)
        return isKnown && !report.hasWaited && !isOutsider ? nil : report
    }

    /// Whether the broker has to stay fenced until the controller has answered this change.
    private func isUrgent(_ change: AlterPartition.Change) -> Bool {
        change.shortfall != nil || partition(of: change).flatMap { watches[$0] }?.isEndUrgent == true
    }

    private func partition(of change: AlterPartition.Change) -> TopicPartition? {
        core.metadata.topics[change.topicID].map {
            TopicPartition(topic: $0.name, partition: change.partition)
        }
    }

    /// The urgent ones come first, so that repeated log ends cannot keep them out of the requests.
    private func dueChanges() -> [AlterPartition.Change] {
        var (urgent, ends): ([AlterPartition.Change], [AlterPartition.Change]) = ([], [])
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
            if change.shortfall == nil, change.report == nil { continue }
            if isUrgent(change) { urgent.append(change) } else { ends.append(change) }
        }
        return Array((urgent + ends).prefix(Self.batchCount))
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
        if changes.first.map(isUrgent) != true { whenReported.take()?() }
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
            guard let partition = partition(of: change) else { continue }
            if let report = change.report {
                watches[partition]?.isEndUrgent = false
                watches[partition]?.answeredEnd = (report, change.leaderEpoch, core.monotonicTime + pause)
            }
            guard let shortfall = change.shortfall else { continue }
            watches[partition]?.hasLostEnd = false
            watches[partition]?.answered = (shortfall, core.monotonicTime + pause)
        }
    }
}
