// The numbers of the tagged field `standing`:
//
//   0   node ID
//   1   flags: 1 has data, 2 has a leader, 4 has a new disk
//   2   `ClusterOrigin.number`, or 0
//   3   the number of topics, or -1
//   4   the number of lost voters, L
//   5   the number of fixed voters, F
//   6   L node IDs, then F node IDs
//   ... with a leader: its ID, the number of voters V, and V node IDs; then the number of
//       followers, and their IDs
//
// Further numbers are ignored.

/// What a node tells others about its cluster while a quorum is incomplete.
public struct NodeStanding: Equatable, Sendable {
    public let nodeID: Int32
    public let clusterID: String
    /// Whether the node has committed metadata, or partitions that prove that it has had some.
    public var hasData = false
    /// Whether it leads the quorum, or is in contact with the leader.
    public var hasLeader = false
    /// Whether its own log has it as a voter with another disk. It may have copied that log from a leader
    /// that has resigned since.
    public var hasNewDisk = false
    public var origin: ClusterOrigin?
    /// The number of topics without the internal ones; nil if the node has not read its log yet.
    public var topicCount: Int?
    /// The voters that run without their former disks, if the others are no majority.
    public var lostVoters: [Int32] = []
    /// The voters, if the node leads a quorum at kraft.version 0, whose voters cannot change.
    public var fixedVoters: [Int32] = []

    /// The quorum that the node is in contact with; nil without a leader, and from Kafka.
    public var quorum: WorkingQuorum?

    /// The nodes that fetch the metadata from this one. Brokers that are no voters speak only through them.
    public var followers: [Int32] = []

    /// A leader and its voters.
    public struct WorkingQuorum: Equatable, Sendable {
        public let leaderID: Int32
        public let voters: [Int32]

        public init(leaderID: Int32, voters: [Int32]) { (self.leaderID, self.voters) = (leaderID, voters) }
    }

    public init(nodeID: Int32, clusterID: String) {
        self.nodeID = nodeID
        self.clusterID = clusterID
    }

    /// Whether both nodes have data, and of different clusters.
    public func isRival(of other: NodeStanding) -> Bool {
        hasData && other.hasData && (hasOtherOrigin(than: other) || hasOtherQuorum(than: other))
    }

    func hasOtherOrigin(than other: NodeStanding) -> Bool {
        clusterID != other.clusterID || origin?.contradicts(other.origin) == true
    }

    /// A cluster that was recovered on two nodes keeps its ID and origin. Within one quorum, a new leader is
    /// a voter of its predecessor.
    private func hasOtherQuorum(than other: NodeStanding) -> Bool {
        guard let own = quorum, let theirs = other.quorum, own.leaderID != theirs.leaderID else {
            return false
        }
        return !own.voters.contains(theirs.leaderID) && !theirs.voters.contains(own.leaderID)
    }

    /// Whether this node's cluster is the one to keep: the only one with topics, or else the older one.
    /// Between two recoveries of one cluster, the leader's ID only makes all nodes give the same advice.
    public func outranks(_ other: NodeStanding) -> Bool {
        func rank(_ node: NodeStanding) -> (Int, Int64, String, Int32) {
            // A node with an unknown count, such as Kafka's, must not displace a cluster that has topics.
            let contents: Int = node.topicCount.map { $0 > 0 ? 0 : 2 } ?? 1
            return (contents, node.origin?.milliseconds ?? 0, node.clusterID, node.quorum?.leaderID ?? .max)
        }
        return rank(self) < rank(other)
    }

    /// The form in messages.
    public var numbers: [Int64] {
        let flags: Int64 = (hasData ? 1 : 0) | (hasLeader ? 2 : 0) | (hasNewDisk ? 4 : 0)
        let counts: [Int64] = [topicCount ?? -1, lostVoters.count, fixedVoters.count].map { Int64($0) }
        let ids: [Int64] = (lostVoters + fixedVoters).map { Int64($0) }
        var working: [Int32] = quorum.map { [$0.leaderID, Int32($0.voters.count)] + $0.voters } ?? []
        let named = followers.prefix(Self.maximumFollowerCount)
        if quorum != nil, !named.isEmpty { working += [Int32(named.count)] + named }
        let first: [Int64] = [Int64(nodeID), flags, origin?.number ?? 0]
        return first + counts + ids + working.map { Int64($0) }
    }

    /// Far more voters than any quorum has, and bytes than any cluster ID. Receivers keep what they are told.
    private static let maximumCount = 255
    private static let maximumFollowerCount = 1000

    /// Nil if the message lacks a part, or is malformed.
    public init?(numbers: [Int64]?, clusterID: String?) {
        guard let numbers, numbers.count >= 6, let nodeID = Int32(exactly: numbers[0]), let clusterID,
            (1...Self.maximumCount).contains(clusterID.utf8.count),
            numbers[4...5].allSatisfy({ $0 >= 0 && $0 <= Self.maximumCount })
        else { return nil }
        let (lost, fixed) = (Int(numbers[4]), Int(numbers[5]))
        let ids = numbers[6...].prefix(lost + fixed).compactMap { Int32(exactly: $0) }
        guard ids.count == lost + fixed else { return nil }
        self.init(nodeID: nodeID, clusterID: clusterID)
        hasData = numbers[1] & 1 != 0
        hasLeader = numbers[1] & 2 != 0
        hasNewDisk = numbers[1] & 4 != 0
        origin = ClusterOrigin(number: numbers[2])
        topicCount = numbers[3] < 0 ? nil : Int(numbers[3])
        lostVoters = Array(ids.prefix(lost))
        fixedVoters = Array(ids.suffix(fixed))
        var rest = numbers[(6 + ids.count)...]
        func takeList(upTo limit: Int) -> [Int32] {
            guard let count = rest.popFirst(), count > 0, count <= min(limit, rest.count) else { return [] }
            defer { rest = rest.dropFirst(Int(count)) }
            return rest.prefix(Int(count)).map { Int32(clamping: $0) }
        }
        guard let leader = rest.popFirst() else { return }
        let voters = takeList(upTo: Self.maximumCount)
        if voters.isEmpty { return }
        quorum = WorkingQuorum(leaderID: Int32(clamping: leader), voters: voters)
        followers = takeList(upTo: Self.maximumFollowerCount)
    }
}
