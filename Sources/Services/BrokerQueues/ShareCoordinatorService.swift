internal import Base
internal import BrokerCoordinators
internal import BrokerCore
internal import ClusterMetadata
internal import Coordinators
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Settings
internal import Transport

/// The share coordinators of one lane: one for each partition of `__share_group_state` that the lane owns and
/// this broker leads.
package final class ShareCoordinatorService: LaneService {
    static let apis = ShareStateHandlers.served

    private typealias Shard = CoordinatorShard<ShareStateMachine>

    private let core: LaneCore
    /// The shards that are writing a round of snapshots.
    private var shortening: Set<ObjectIdentifier> = []

    private(set) lazy var shards = CoordinatorShards<ShareStateMachine>(of: .shareGroupState) {
        [unowned self] in makeShard($0)
    }

    init(_ broker: BrokerLane) { core = broker.core }

    private func makeShard(_ partition: TopicPartition) -> Shard {
        let (updates, environment) = (
            core.settings[BrokerSettings.shareUpdatesPerSnapshot], LaneGroupEnvironment(core)
        )
        let limit = core.settings[BrokerSettings.coordinatorMaximumEntries]
        return Shard(
            partition, codec: .none, core: core,
            commitMilliseconds: Int64(core.settings[BrokerSettings.shareWriteMilliseconds]),
            make: {
                ShareStateMachine(updatesPerSnapshot: updates, entryLimit: limit, environment: environment)
            },
            carryOut: { [weak self] _, shard in self?.shortenLog(of: shard) })
    }

    func metadataChanged(_ delta: MetadataDelta) {
        if !delta.deletedTopics.isEmpty { shards.submitToAll(.forgetTopics(Set(delta.deletedTopics.keys))) }
    }

    var limitUses: [LimitUse] { [shards.entryUse("share partitions", core.settings, count: \.count)] }

    func roleChanged(_ change: RoleChange) { shards.roleChanged(change) }

    func end() { shards.end() }

    private func shortenLog(of shard: Shard) {
        guard let start = try? core.leader(of: shard.partition).log.highWatermark,
            shortening.insert(ObjectIdentifier(shard)).inserted
        else { return }
        writeSnapshots(shard, life: shard.life, after: start, isFirst: true)
    }

    /// Deletes the records before `start` once snapshots of all share partitions are committed after it.
    private func writeSnapshots(_ shard: Shard, life: Int, after start: Offset, isFirst: Bool) {
        core.lane.soon { [self] in
            shard.submit(.writeSnapshots(isFirst: isFirst)) { [self] response in
                let isIntact = response.code == .none && shard.life == life
                if isIntact && response.hasMore {
                    return writeSnapshots(shard, life: life, after: start, isFirst: false)
                }
                shortening.remove(ObjectIdentifier(shard))
                if isIntact { _ = try? core.leader(of: shard.partition).deleteRecords(before: start) }
            }
        }
    }
}

extension Lane {
    /// Runs `work` on this lane after the current call. Callbacks of replicas must not append.
    func soon(_ work: @escaping () -> Void) {
        nonisolated(unsafe) let work = work
        if !submit({ work() }) { schedule(afterMilliseconds: 0, work) }
    }
}
