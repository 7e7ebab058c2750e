internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import RaftController
internal import RecordFormat
internal import Replication
internal import Settings
internal import Transport

/// Tells the controller where the logs of a lane end, for partitions that have no leader until crashed
/// replicas are compared (`CrashedReplica`).
final class LogEndReporter: @unchecked Sendable {
    // @unchecked: touched on its lane only.

    private let core: LaneCore
    private let controller: ControllerAccess
    /// Since when each partition waits.
    private var waiting = PartitionTable<Duration>()
    /// A timer or a request is under way.
    private var isBusy = false

    /// Of one request; the rest goes with the next.
    private static let batchCount = 1000
    private static let pauseMilliseconds: Int64 = 100

    init(_ core: LaneCore, _ controller: ControllerAccess) {
        self.core = core
        self.controller = controller
    }

    /// The metadata of a partition of this lane have changed.
    func note(_ partition: TopicPartition, _ image: PartitionImage) {
        guard candidate(image) != nil else {
            if !waiting.isEmpty { waiting[partition] = nil }
            return
        }
        if waiting[partition] == nil { waiting[partition] = core.monotonicTime }
        if isBusy { return }
        core.logger.log(
            .info, "waiting for other replicas to compare logs",
            [LogField("partition", partition), LogField("replicas", image.eligibleLeaders)])
        report(afterMilliseconds: 0)
    }

    /// This broker's replica, if it is to be compared.
    private func candidate(_ image: PartitionImage) -> CrashedReplica? {
        guard image.leader == PartitionImage.noLeader, image.eligibleLeaders.count > 1 else { return nil }
        return image.crashedReplicas.first { $0.nodeID == core.nodeID }
    }

    private func report(afterMilliseconds milliseconds: Int64) {
        isBusy = !waiting.isEmpty
        if isBusy { core.lane.schedule(afterMilliseconds: milliseconds) { [weak self] in self?.report() } }
    }

    /// The metadata show whether a report has arrived, so the controller's answer does not matter.
    private func report() {
        let changes = dueReports()
        if changes.isEmpty { return report(afterMilliseconds: Self.pauseMilliseconds) }
        let command = AlterPartition(brokerID: core.nodeID, brokerEpoch: core.brokerEpoch, changes: changes)
        controller.send(command, on: core.lane) { [self] _ in
            report(afterMilliseconds: Self.pauseMilliseconds)
        }
    }

    private func dueReports() -> [AlterPartition.Change] {
        let timeout: Duration = .milliseconds(core.settings[BrokerSettings.replicaComparisonMilliseconds])
        var changes: [AlterPartition.Change] = []
        for (partition, start) in waiting where changes.count < Self.batchCount {
            guard let topicID = core.metadata.topics.id(named: partition.topic),
                let image = core.metadata.topics[topicID, partition.partition], let own = candidate(image)
            else {
                waiting[partition] = nil
                continue
            }
            let isOverdue = core.monotonicTime - start >= timeout
            guard own.logEnd == nil || isOverdue, let log = core.replicas.follower(of: partition)?.log,
                log.directory.failure == nil
            else { continue }
            var change = AlterPartition.Change(
                topicID: topicID, partition: partition.partition, leaderEpoch: image.leaderEpoch,
                partitionEpoch: image.partitionEpoch, inSyncReplicas: [:])
            change.report = LogEndReport(Self.end(of: log), isOverdue: isOverdue)
            changes.append(change)
        }
        return changes
    }

    /// A log with a hole names no epoch, so that it loses against every whole log with records.
    private static func end(of log: PartitionLog) -> LogEnd {
        if log.lacksRecords { return LogEnd(epoch: .none, offset: log.logEndOffset) }
        return LogEnd(epoch: log.latestLeaderEpoch ?? .none, offset: log.logEndOffset)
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

    static func read(_ fields: [UnknownTaggedField]) -> LogEndReport? {
        guard let bytes = bytes(in: fields) else { return nil }
        var reader = ByteReader(bytes.span.bytes)
        guard let epoch = try? reader.read(Int32.self), let offset = try? reader.read(Int64.self),
            let flag = try? reader.read(UInt8.self), offset >= 0
        else { return nil }
        return LogEndReport(LogEnd(epoch: LeaderEpoch(epoch), offset: Offset(offset)), isOverdue: flag == 1)
    }
}
