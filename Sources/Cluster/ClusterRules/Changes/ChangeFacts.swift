public import RecordFormat

/// The state of a cluster before a change. A caller fills in the parts that its `ClusterChange` depends on.
public struct ChangeFacts: Sendable {
    /// A partition with its replicas.
    public struct Partition: Sendable {
        let place: TopicPartition
        let replicas: [Int32]
        let inSync: [Int32]
        /// The replicas that lack committed records.
        let incomplete: [Int32]
        let hasLeader: Bool
        /// The number of replicas without those that a reassignment is adding.
        let settledCount: Int
        /// The in-sync replicas that `acks=all` needs.
        let neededCount: Int

        public init(
            _ place: TopicPartition, replicas: [Int32], inSync: [Int32], incomplete: [Int32] = [],
            hasLeader: Bool = true, addingCount: Int = 0, neededCount: Int = 1
        ) {
            self.place = place
            self.replicas = replicas
            self.inSync = inSync
            self.incomplete = incomplete
            self.hasLeader = hasLeader
            settledCount = replicas.count - addingCount
            self.neededCount = neededCount
        }
    }

    /// A member of the quorum as its leader describes it. Times are on the leader's clock.
    public struct Member: Sendable {
        let id: Int32
        let lastCaughtUp: Int64?
        let hasCommittedRecords: Bool

        public init(_ id: Int32, lastCaughtUp: Int64?, hasCommittedRecords: Bool) {
            self.id = id
            self.lastCaughtUp = lastCaughtUp
            self.hasCommittedRecords = hasCommittedRecords
        }
    }

    public var voters: [Int32] = []
    /// The voters that could not confirm a new record now.
    public var missingVoters: Set<Int32> = []
    /// The nodes that do not answer. The metadata may still list them as in sync.
    public var unreachable: Set<Int32> = []
    /// The registered brokers, and those of them that take new replicas.
    public var brokers: Set<Int32> = []
    public var openBrokers: Set<Int32> = []
    public var partitions: [Partition] = []
    /// The lowest replication throttle in bytes per second that applies to the changed topics.
    public var throttle: Int64?
    /// The lost records that a drained broker has set aside, and that no restore has written.
    public var unrestoredCount: Int64 = 0

    public init() {}

    /// Sets `voters`, `missingVoters` and `unreachable`.
    ///
    /// A voter counts only if it has caught up: one that fetches old records confirms no new ones.
    /// - Parameter contact: a probe of the nodes, which knows of a stop seconds before the times of fetches
    ///   show it. Nil with Kafka.
    public mutating func setQuorum(
        leader: Int32, voters members: [Member], observers: [Member], contact: NodeContact?
    ) {
        // The leader is always caught up, so its entry has its own time. The caller's clock may be wrong.
        let now = members.compactMap(\.lastCaughtUp).max() ?? 0
        func isRecent(_ member: Member) -> Bool { !QuorumProblem.isSilent(member.lastCaughtUp, now: now) }
        let withOtherDisks = Set(observers.filter(isRecent).map(\.id))
        let silent = Set(contact?.unreachable ?? [])
        let missing = members.filter { voter in
            if silent.contains(voter.id) { return true }
            if voter.id == leader || isRecent(voter) { return false }
            // With long time-outs, the fetches of an idle quorum are rare.
            return contact == nil || !voter.hasCommittedRecords || withOtherDisks.contains(voter.id)
        }
        (voters, missingVoters, unreachable) = (members.map(\.id), Set(missing.map(\.id)), silent)
    }
}
