public import RecordFormat

/// What this broker is for a partition.
public enum ReplicaRole: Sendable, Hashable, CaseIterable {
    /// It has no replica.
    case absent
    case leader
    case follower
    /// It has a replica, and the partition has no leader.
    case leaderless
    /// It should have a replica, whose log could not be made or opened.
    case offline
}

/// What happens to the coordinator that keeps its state in a partition (groups, transactions).
public enum CoordinatorStep: Sendable, Hashable {
    case none
    /// This broker leads the partition from now on.
    case start
    /// It goes on leading.
    case confirm
    /// Others may have led in between: what the coordinator has loaded may be old.
    case restart
    case stop
}

/// What `ReplicaManager` has made of a partition's assignment.
public struct RoleChange: Sendable, Hashable {
    public let partition: TopicPartition
    public let previous: ReplicaRole
    public let current: ReplicaRole
    public let coordinators: CoordinatorStep
}

/// What the metadata says about a partition, from this broker's point of view.
enum AssignedRole: Hashable, CaseIterable {
    /// This broker leads, and did not lead in the epoch before.
    case leads
    /// This broker leads, in the epoch that it led in, or the next: no other broker led in between.
    case leadsOn
    /// Another broker leads.
    case follows
    /// This broker has a replica, and there is no leader.
    case hasNoLeader
    /// This broker has no replica, or not any more.
    case hasNoReplica
    /// The topic was deleted.
    case isDeleted
}

/// What a change of roles means. One row for each pair of what the metadata says and what the broker is.
struct RoleStep: Hashable {
    /// Of requests that wait at the partition.
    enum Requests: Hashable {
        /// There are none.
        case none
        case keepWaiting
        /// Produces fail with NOT_LEADER_OR_FOLLOWER; fetches read again, and fail likewise.
        case refuse
        /// The same with UNKNOWN_TOPIC_OR_PARTITION.
        case forget
    }

    /// Of fetches that this broker sends to a leader.
    enum Fetching: Hashable {
        case none
        case start
        /// From the leader that the metadata names, in its epoch, which may both be new.
        case follow
        case stop
    }

    /// Of the high watermark. It stays where it is when the role changes, and then grows by this rule.
    enum HighWatermark: Hashable {
        /// With what the in-sync replicas have.
        case fromReplicas
        /// With what the leader says.
        case fromLeader
        /// Not at all.
        case stays
        /// The log is deleted, if there is one.
        case ends
    }

    let requests: Requests
    let coordinators: CoordinatorStep
    let fetching: Fetching
    let highWatermark: HighWatermark

    private init(
        _ requests: Requests, _ coordinators: CoordinatorStep, _ fetching: Fetching,
        _ highWatermark: HighWatermark
    ) {
        self.requests = requests
        self.coordinators = coordinators
        self.fetching = fetching
        self.highWatermark = highWatermark
    }

    /// The table.
    init(_ assigned: AssignedRole, from current: ReplicaRole) {
        self =
            switch (assigned, current) {
            //                                 requests      coordinators fetching high watermark
            case (.leads, .absent): RoleStep(.none, .start, .none, .fromReplicas)
            case (.leads, .leader): RoleStep(.refuse, .restart, .none, .fromReplicas)
            case (.leads, .follower): RoleStep(.none, .start, .stop, .fromReplicas)
            case (.leads, .leaderless): RoleStep(.none, .start, .none, .fromReplicas)
            case (.leads, .offline): RoleStep(.none, .start, .none, .fromReplicas)

            case (.leadsOn, .leader): RoleStep(.keepWaiting, .confirm, .none, .fromReplicas)
            // Only a leader can lead on.
            case (.leadsOn, _): RoleStep(.leads, from: current)

            case (.follows, .absent): RoleStep(.none, .none, .start, .fromLeader)
            case (.follows, .leader): RoleStep(.refuse, .stop, .start, .fromLeader)
            case (.follows, .follower): RoleStep(.none, .none, .follow, .fromLeader)
            case (.follows, .leaderless): RoleStep(.none, .none, .start, .fromLeader)
            case (.follows, .offline): RoleStep(.none, .none, .start, .fromLeader)

            case (.hasNoLeader, .absent): RoleStep(.none, .none, .none, .stays)
            case (.hasNoLeader, .leader): RoleStep(.refuse, .stop, .none, .stays)
            case (.hasNoLeader, .follower): RoleStep(.none, .none, .stop, .stays)
            case (.hasNoLeader, .leaderless): RoleStep(.none, .none, .none, .stays)
            case (.hasNoLeader, .offline): RoleStep(.none, .none, .none, .stays)

            case (.hasNoReplica, .absent): RoleStep(.none, .none, .none, .ends)
            case (.hasNoReplica, .leader): RoleStep(.refuse, .stop, .none, .ends)
            case (.hasNoReplica, .follower): RoleStep(.none, .none, .stop, .ends)
            case (.hasNoReplica, .leaderless): RoleStep(.none, .none, .none, .ends)
            case (.hasNoReplica, .offline): RoleStep(.none, .none, .none, .ends)

            case (.isDeleted, .leader): RoleStep(.forget, .stop, .none, .ends)
            case (.isDeleted, _): RoleStep(.hasNoReplica, from: current)
            }
    }
}
