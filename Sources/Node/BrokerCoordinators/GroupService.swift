internal import Base
internal import BrokerCore
internal import ClusterMetadata
package import Coordinators
internal import KafkaProtocol
package import LogStorage
package import RecordFormat
internal import Replication
internal import Settings

/// The group coordinators of one lane: one for each partition of `__consumer_offsets` that the lane owns and
/// this broker leads.
package final class GroupService: LaneService {
    static let apis = GroupHandlers.served + GroupOffsetHandlers.served + StreamsGroupHandlers.served

    private let core: LaneCore
    package let shards: CoordinatorShards<GroupMachine>
    package let listers = GroupListers()
    let streamsTopics = StreamsTopicCreation()
    /// Shared by all shards.
    private let environment: LaneGroupEnvironment

    init(_ broker: BrokerLane) {
        let core = broker.core
        self.core = core
        let environment = LaneGroupEnvironment(core)
        self.environment = environment
        shards = CoordinatorShards(of: .consumerOffsets) { partition in
            let codec = CompressionCodec(
                rawValue: UInt8(clamping: core.settings[BrokerSettings.offsetsCompressionCodec]))
            return CoordinatorShard(
                partition, codec: codec ?? .none, core: core,
                commitMilliseconds: Int64(core.settings[BrokerSettings.offsetsCommitMilliseconds]),
                make: { GroupMachine(core.settings.groups, environment: environment) })
        }
    }

    /// All offsets that groups have committed.
    package var offsets: [OffsetSnapshot] { shards.activeMachines.map(\.committedOffsets) }

    func settingsChanged() {
        let settings = core.settings.groups
        for machine in shards.machines { machine.settings = settings }
    }

    func metadataChanged(_ delta: MetadataDelta) {
        if !delta.changedBrokers.isEmpty { listers.follow(core) }
        if delta.changesAccessControl { for machine in shards.machines { machine.permissionsChanged() } }
        // New topics may have taken the names of deleted ones.
        let deleted = NameSet(delta.deletedTopics.values.map(\.name))
        // Leaders and replicas, which change far more often, do not affect assignments.
        let grown = delta.topics.filter { $0.value.isNew || $0.value.hasGrown }
        let changed = delta.gracePeriods.union(grown.keys)
        let names = deleted.union(changed.compactMap { core.metadata.topics[$0]?.name })
        if names.isEmpty { return }
        environment.noteChange()
        for machine in shards.machines { machine.topicsChanged(names) }
        if !deleted.isEmpty { shards.submitToAll(.forgetTopics(deleted)) }
    }

    var limitUses: [LimitUse] { [shards.entryUse("groups", core.settings, count: \.groupCount)] }

    func roleChanged(_ change: RoleChange) { shards.roleChanged(change) }

    func end() { shards.end() }
}

extension SettingValues {
    /// The settings of group coordinators.
    var groups: GroupSettings {
        var result = GroupSettings()
        result.minimumSession = Int64(self[BrokerSettings.groupMinimumSessionMilliseconds])
        result.maximumSession = Int64(self[BrokerSettings.groupMaximumSessionMilliseconds])
        result.initialRebalanceDelay = Int64(self[BrokerSettings.groupInitialRebalanceMilliseconds])
        result.maximumSize = self[BrokerSettings.groupMaximumSize]
        result.maximumGroupCount = self[BrokerSettings.coordinatorMaximumEntries]
        result.offsetMetadataByteCount = self[BrokerSettings.offsetMetadataBytes]
        result.offsetsRetention = offsetsRetentionMilliseconds
        result.offsetsRetentionCheck = self[BrokerSettings.offsetsRetentionCheckMilliseconds]
        result.consumerSession = Int64(self[BrokerSettings.consumerGroupSessionMilliseconds])
        result.consumerHeartbeat = Int64(self[BrokerSettings.consumerGroupHeartbeatMilliseconds])
        result.consumerMaximumSize = self[BrokerSettings.consumerGroupMaximumSize]
        result.shareSession = Int64(self[BrokerSettings.shareSessionMilliseconds])
        result.shareHeartbeat = Int64(self[BrokerSettings.shareHeartbeatMilliseconds])
        result.shareMaximumSize = self[BrokerSettings.shareGroupMaximumSize]
        let assignors = self[BrokerSettings.consumerGroupAssignors].compactMap(ConsumerAssignor.init)
        if !assignors.isEmpty { result.consumerAssignors = assignors }
        let migration = self[BrokerSettings.consumerGroupMigration]
        result.mayUpgrade = migration == .upgrade || migration == .bidirectional
        result.mayDowngrade = migration == .downgrade || migration == .bidirectional
        return result
    }
}

/// What a group has committed for a partition, and what it has not read.
package struct GroupPosition: Sendable {
    package let group: String
    package let partition: TopicPartition
    package let committed: Offset
    /// Nil if the leader has not said.
    package var unread: UnreadRecords?
}

extension [OffsetSnapshot] {
    /// Has the positions of one coordinator in memory at a time.
    package var positions: some Sequence<GroupPosition> {
        lazy.map { snapshot -> [GroupPosition] in
            snapshot.map { key, value in
                let partition = TopicPartition(topic: key.topic, partition: key.partition)
                return GroupPosition(group: key.group, partition: partition, committed: value.offset)
            }
        }.joined()
    }
}
