public import KafkaProtocol
public import RecordFormat

/// Whether a partition's leader is still recovering from an unclean election (KIP-704).
public enum LeaderRecoveryState: Int8, Sendable {
    case recovered = 0
    case recovering = 1
}

/// A partition's state in the cluster metadata: replicas, ISR, leader and epochs.
public struct PartitionImage: Equatable, Sendable {
    /// The node IDs of the replicas, with the preferred leader first.
    public internal(set) var replicas: [Int32]
    /// Node IDs of the replicas in sync (ISR). Empty only while the partition has no leader.
    public internal(set) var inSyncReplicas: [Int32]
    /// The log directory of each replica, in the order of `replicas`.
    public internal(set) var directories: [DirectoryID]
    /// The leader's node ID, or `noLeader`.
    public internal(set) var leader: Int32
    /// Increases with each leader election.
    public internal(set) var leaderEpoch: LeaderEpoch
    /// Increases with each change to the partition's metadata.
    public internal(set) var partitionEpoch: Int32
    public internal(set) var leaderRecoveryState: LeaderRecoveryState
    /// Whether a user has chosen the replicas, and whether the balancer is moving them.
    public internal(set) var placement: Placement
    /// The fields that are empty for most partitions, such as those of a reassignment. They are kept in a
    /// separate object, so that a partition without them stores only a nil reference.
    private var rare: Rare?

    /// The value of `leader` when the partition has no leader.
    public static let noLeader: Int32 = -1
    /// The value of the leader field in a PartitionChangeRecord that does not change the leader.
    static let leaderStays: Int32 = -2

    private final class Rare: Equatable, Sendable {
        let removingReplicas: [Int32]
        let addingReplicas: [Int32]
        let eligibleLeaders: [Int32]
        let lastKnownLeaders: [Int32]
        let crashedReplicas: [CrashedReplica]
        let reports: [ReplicaReport]
        let doubtfulEpoch: LeaderEpoch
        let plannedLeader: Int32?

        /// Returns nil if there is nothing to store, so that most partitions do not allocate this object.
        init?(
            removing: [Int32], adding: [Int32], eligible: [Int32], lastKnown: [Int32],
            crashed: [CrashedReplica], reports: [ReplicaReport], doubtfulEpoch: LeaderEpoch,
            plannedLeader: Int32?
        ) {
            if removing.isEmpty && adding.isEmpty && eligible.isEmpty && lastKnown.isEmpty && reports.isEmpty
                && doubtfulEpoch == .none && plannedLeader == nil
            {
                return nil
            }
            self.reports = reports
            self.doubtfulEpoch = doubtfulEpoch
            self.plannedLeader = plannedLeader
            removingReplicas = removing
            addingReplicas = adding
            eligibleLeaders = eligible
            lastKnownLeaders = lastKnown
            // Keep only crashed replicas that are still eligible leaders. The list can be out of date if a
            // Kafka controller changed the partition, because only dmq maintains the list.
            crashedReplicas = crashed.filter { eligible.contains($0.nodeID) }
        }

        static func == (left: Rare, right: Rare) -> Bool {
            left.removingReplicas == right.removingReplicas && left.addingReplicas == right.addingReplicas
                && left.eligibleLeaders == right.eligibleLeaders
                && left.lastKnownLeaders == right.lastKnownLeaders
                && left.crashedReplicas == right.crashedReplicas && left.reports == right.reports
                && left.doubtfulEpoch == right.doubtfulEpoch && left.plannedLeader == right.plannedLeader
        }
    }

    /// The log directory of a broker's replica; nil if the broker has no replica of this partition.
    public func directory(of replica: Int32) -> DirectoryID? {
        guard let place = replicas.firstIndex(of: replica) else { return nil }
        return directories.indices.contains(place) ? directories[place] : .unassigned
    }

    /// The replicas that an ongoing reassignment removes (KIP-455).
    public var removingReplicas: [Int32] { rare?.removingReplicas ?? [] }
    /// The number of replicas that the partition has once its reassignment has ended.
    public var replicationFactor: Int { max(replicas.count - removingReplicas.count, 1) }
    /// Replicas that a reassignment adds (KIP-455).
    public var addingReplicas: [Int32] { rare?.addingReplicas ?? [] }
    /// The eligible leader replicas (ELR, KIP-966): replicas that have left the ISR but still have all
    /// committed records, and so may be elected leader.
    public var eligibleLeaders: [Int32] { rare?.eligibleLeaders ?? [] }
    /// The eligible leader replicas whose brokers have crashed since they were in the ISR.
    public var crashedReplicas: [CrashedReplica] { rare?.crashedReplicas ?? [] }
    /// What brokers have reported about their logs. Some reports may have lapsed: ask `Completeness`.
    public var reports: [ReplicaReport] { rare?.reports ?? [] }
    /// The epoch of the last leader that was elected although it may have lacked committed records; `none`
    /// once all replicas are in sync. Earlier records that a follower cuts off count as lost.
    public var doubtfulEpoch: LeaderEpoch { rare?.doubtfulEpoch ?? .none }
    /// The in-sync replica that is to take over. The leader asks for that election when the replica has all
    /// its records (decision 0018).
    public var plannedLeader: Int32? { rare?.plannedLeader }
    /// The last leader, while the partition has none (KIP-966).
    public var lastKnownLeaders: [Int32] { rare?.lastKnownLeaders ?? [] }

    /// The number of in-sync replicas that this partition needs to commit records. `configured` is the value
    /// of `min.insync.replicas`; the result is lower if the partition has fewer replicas.
    public func minimumInSyncReplicas(_ configured: Int) -> Int {
        Self.minimumInSyncReplicas(configured, replicas: replicas.count, adding: addingReplicas.count)
    }

    /// The effective `min.insync.replicas`: `configured`, but at most the number of replicas. Replicas that a
    /// reassignment is adding do not count, so a partition that grows from one replica to three stays
    /// writable.
    public static func minimumInSyncReplicas(_ configured: Int, replicas: Int, adding: Int) -> Int {
        max(1, min(configured, replicas - adding))
    }

    init(_ record: PartitionRecord, like other: PartitionImage?) {
        replicas = Self.share(record.replicas, other?.replicas)
        inSyncReplicas = Self.share(record.inSyncReplicas, replicas)
        let places =
            record.directories.isEmpty
            ? [DirectoryID](repeating: .unassigned, count: record.replicas.count) : record.directories
        directories = Self.share(places, other?.directories)
        leader = record.leader
        leaderEpoch = record.leaderEpoch
        partitionEpoch = record.partitionEpoch
        leaderRecoveryState = LeaderRecoveryState(rawValue: record.leaderRecoveryState) ?? .recovered
        placement = Placement(record.unknownTaggedFields) ?? Placement()
        rare = Rare(
            removing: record.removingReplicas, adding: record.addingReplicas,
            eligible: record.eligibleLeaderReplicas ?? [],
            lastKnown: record.lastKnownEligibleLeaderReplicas ?? [],
            crashed: CrashedReplicasField.read(record.unknownTaggedFields) ?? [],
            reports: ReplicaReportsField.read(record.unknownTaggedFields) ?? [],
            doubtfulEpoch: Self.doubtfulEpoch(in: record.unknownTaggedFields) ?? .none,
            plannedLeader: plan(in: record.unknownTaggedFields, keeping: nil))
    }

    /// The planned leader after a record with these fields. A plan ends by itself if its replica leads or is
    /// out of sync, because other controllers do not maintain it.
    private func plan(in fields: [UnknownTaggedField], keeping earlier: Int32?) -> Int32? {
        guard let planned = PlannedLeaderField.read(fields).map(Int32.init(clamping:)) ?? earlier else {
            return nil
        }
        return planned != leader && leader != Self.noLeader && inSyncReplicas.contains(planned)
            ? planned : nil
    }

    private static func doubtfulEpoch(in fields: [UnknownTaggedField]) -> LeaderEpoch? {
        DoubtfulEpochField.read(fields).map { LeaderEpoch(Int32(clamping: $0)) }
    }

    /// Returns `other` if it equals `value`, otherwise `value`. Equal arrays then share their storage, which
    /// saves memory because many partitions have the same replica lists.
    private static func share<Value: Equatable>(_ value: [Value], _ other: [Value]?) -> [Value] {
        guard let other, other == value else { return value }
        return other
    }

    /// Applies a partition change. The leader epoch increases whenever the change names a leader, even if
    /// that broker is the leader already.
    mutating func apply(_ change: PartitionChangeRecord) {
        let leaderBefore = leader
        if let replicas = change.replicas {
            moveDirectories(to: replicas)
            self.replicas = replicas
        }
        if let inSync = change.inSyncReplicas { inSyncReplicas = Self.share(inSync, replicas) }
        if let directories = change.directories, directories.count == replicas.count {
            self.directories = directories
        }
        if change.leader != Self.leaderStays {
            leader = change.leader
            leaderEpoch = LeaderEpoch(leaderEpoch.rawValue &+ 1)
        }
        partitionEpoch &+= 1
        if let state = LeaderRecoveryState(rawValue: change.leaderRecoveryState) {
            leaderRecoveryState = state
        }
        // The end of a reassignment, and one that replaces it, are not the balancer's unless they say so.
        if change.addingReplicas != nil || change.removingReplicas != nil { placement.moveReason = 0 }
        if let new = Placement(change.unknownTaggedFields) { placement = new }
        // A controller that maintains the reports repeats them with each change of the replicas. Under any
        // other controller they end, because no broker could withdraw them.
        let keepsReports = change.replicas == nil && change.inSyncReplicas == nil
        let reports = ReplicaReportsField.read(change.unknownTaggedFields) ?? (keepsReports ? reports : [])
        let doubtful = Self.doubtfulEpoch(in: change.unknownTaggedFields) ?? doubtfulEpoch
        let planned = plan(
            in: change.unknownTaggedFields, keeping: leader == leaderBefore ? plannedLeader : nil)
        if rare != nil || !reports.isEmpty || doubtful != .none || planned != nil
            || change.removingReplicas != nil || change.addingReplicas != nil
            || change.eligibleLeaderReplicas != nil || change.lastKnownEligibleLeaderReplicas != nil
        {
            rare = Rare(
                removing: change.removingReplicas ?? removingReplicas,
                adding: change.addingReplicas ?? addingReplicas,
                eligible: change.eligibleLeaderReplicas ?? eligibleLeaders,
                lastKnown: change.lastKnownEligibleLeaderReplicas ?? lastKnownLeaders,
                crashed: CrashedReplicasField.read(change.unknownTaggedFields) ?? crashedReplicas,
                reports: reports, doubtfulEpoch: inSyncReplicas.count < replicas.count ? doubtful : .none,
                plannedLeader: planned)
        }
    }

    /// Returns a copy of the partition with the change applied.
    public func applying(_ change: PartitionChangeRecord) -> PartitionImage {
        var result = self
        result.apply(change)
        return result
    }

    /// Rebuilds `directories` for a new replica list: remaining replicas keep theirs, new ones are
    /// unassigned.
    private mutating func moveDirectories(to newReplicas: [Int32]) {
        directories = newReplicas.map { replica in
            guard let place = replicas.firstIndex(of: replica), place < directories.count else {
                return .unassigned
            }
            return directories[place]
        }
    }

    /// The PartitionRecord that recreates this partition in a snapshot.
    func record(
        topicID: TopicID, partition: Int32, _ version: MetadataVersion
    ) -> PartitionRecord {
        let hasEligible = version >= .withEligibleLeaders
        var record = PartitionRecord(
            partitionID: partition, topicID: topicID, replicas: replicas, inSyncReplicas: inSyncReplicas,
            removingReplicas: removingReplicas, addingReplicas: addingReplicas, leader: leader,
            leaderRecoveryState: leaderRecoveryState.rawValue, leaderEpoch: leaderEpoch,
            partitionEpoch: partitionEpoch, directories: version.hasDirectories ? directories : [],
            eligibleLeaderReplicas: hasEligible && !eligibleLeaders.isEmpty ? eligibleLeaders : nil,
            lastKnownEligibleLeaderReplicas: hasEligible && !lastKnownLeaders.isEmpty
                ? lastKnownLeaders : nil)
        if hasEligible, !crashedReplicas.isEmpty {
            record.unknownTaggedFields = [CrashedReplicasField.make(crashedReplicas)]
        }
        if placement != Placement() { record.unknownTaggedFields.append(placement.field) }
        if !reports.isEmpty { record.unknownTaggedFields += ReplicaReportsField.make(reports) }
        if doubtfulEpoch != .none {
            record.unknownTaggedFields.append(DoubtfulEpochField.make(Int64(doubtfulEpoch.rawValue)))
        }
        if let plannedLeader {
            record.unknownTaggedFields.append(PlannedLeaderField.make(Int64(plannedLeader)))
        }
        return record
    }
}

extension BrokerImage {
    /// A broker registers with this feature if it acts on `PartitionImage.plannedLeader`. Other leaders are
    /// replaced at once.
    public static let handoverFeature = "dmq.handover"
}
