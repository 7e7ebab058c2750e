internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import RemoteLog
internal import Replication
internal import Settings

/// Counts the records that proposed settings would take from the logs that this broker leads.
final class RetentionPreview: Sendable {
    private let proposal: ProposedSettings
    /// The settings of this broker.
    private let before: SettingValues
    private let after: SettingValues

    init(_ proposal: ProposedSettings, _ core: LaneCore) {
        self.proposal = proposal
        guard case .broker(let id) = proposal.scope else {
            (before, after) = (core.settings, core.settings)
            return
        }
        // The values of the other brokers count too, so the change is made in a copy of the metadata.
        var image = core.metadata
        let resource: ConfigurationResource = id.map { .broker($0) } ?? .allBrokers
        for (name, value) in proposal.values {
            let record = ConfigRecord(
                resourceType: resource.type.rawValue, resourceName: resource.name, name: name, value: value)
            try? image.apply(.configuration(record))
        }
        (before, after) = (core.settings, core.settings.overridden(by: image, nodeID: core.nodeID))
    }

    /// On the partition's lane, when the log's timestamps are loaded.
    func count(in leader: LeaderReplica, _ core: LaneCore, _ access: DiskAccess) -> EndangeredRecords {
        var result = EndangeredRecords()
        let own = core.metadata.configurations[.topic(leader.partition.topic)]
        let changed = proposal.scope == .topic ? proposal.applied(to: own) : own
        let old = RemovalPolicy(TopicSettingValues(broker: before, own: own, replicationFactor: 1))
        let new = RemovalPolicy(TopicSettingValues(broker: after, own: changed, replicationFactor: 1))
        guard new.loss(since: old) != nil else { return result }

        let log = leader.log
        let retained = Self.firstRetained(
            log.tiering.tail(access), CommittedLog(leader.partition, core.metadata)?.manifest,
            RetentionLimits(milliseconds: new.milliseconds, byteCount: new.byteCount),
            now: Timestamp(core.clock.clusterTime().latest))
        let start = max(retained, new.isTiered ? log.earliestOffset : log.logStartOffset)
        result.deletedCount = max(start - log.earliestOffset, 0)
        if new.compacts, !old.compacts { result.compactedCount = max(log.logEndOffset - start, 0) }
        return result
    }

    private static func firstRetained(
        _ tail: LogTail, _ manifest: RemoteManifest?, _ limits: RetentionLimits, now: Timestamp
    ) -> Offset {
        var (start, later) = (Offset.zero, (manifest?.byteCount ?? 0) + tail.byteCount)
        func deletes(upTo end: Offset, _ byteCount: Int64, _ newest: Int64) -> Bool {
            later -= byteCount
            guard limits.deletes(newestMilliseconds: newest, laterByteCount: later, now: now) else {
                return false
            }
            start = end
            return true
        }
        guard
            manifest?.allSatisfy({ deletes(upTo: $0.endOffset, $0.byteCount, $0.newestMilliseconds) })
                ?? true,
            tail.closed.allSatisfy({
                deletes(upTo: $0.offsets.upperBound, $0.byteCount, $0.newestMilliseconds)
            })
        else { return start }
        // The active segment goes only by its age.
        let isExpired = RetentionLimits(milliseconds: limits.milliseconds).deletes(
            newestMilliseconds: tail.active.newestMilliseconds, laterByteCount: 0, now: now)
        return isExpired ? tail.active.offsets.upperBound : start
    }
}
