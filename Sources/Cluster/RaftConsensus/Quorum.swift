internal import Base

/// A set of Raft voters, with methods that calculate majorities among them.
public struct Quorum: Hashable, Sendable, CustomStringConvertible {
    /// The voters, sorted by node ID. Each ID occurs once.
    public let voters: [Voter]

    /// - Parameter voters: should have distinct node IDs; of duplicates, the first is kept.
    public init(_ voters: [Voter]) {
        var seen: Set<Int32> = []
        self.voters = voters.filter { seen.insert($0.key.id).inserted }.sorted { $0.key.id < $1.key.id }
    }

    /// The number of voters that form a majority. Any two majorities have a voter in common.
    public var majorityCount: Int { voters.count / 2 + 1 }

    /// The voter with this node ID, regardless of its directory ID.
    public func voter(_ id: Int32) -> Voter? { voters.first { $0.key.id == id } }

    /// Whether a replica is one of the voters.
    public func contains(_ replica: ReplicaKey) -> Bool { voters.contains { $0.matches(replica) } }

    /// Whether `ids` contains a majority of the voters. Always false for an empty voter set.
    public func isMajority(_ ids: Set<Int32>) -> Bool {
        !voters.isEmpty && voters.count { ids.contains($0.key.id) } >= majorityCount
    }

    /// Whether an election is lost if the voters in `ids` refuse their votes, because the remaining voters
    /// are too few for a majority.
    public func isBlocked(by ids: Set<Int32>) -> Bool {
        voters.count - voters.count { ids.contains($0.key.id) } < majorityCount
    }

    /// The highest value that a majority of voters has reached; nil without voters.
    /// - Parameter value: returns a voter's own value, such as its log end offset.
    public func majorityValue<Value: Comparable>(_ value: (Voter) -> Value) -> Value? {
        if voters.isEmpty { return nil }
        return voters.map(value).sorted(by: >)[majorityCount - 1]
    }

    /// Returns the voter set with voter `id` added or replaced, or removed if `voter` is nil.
    func replacing(_ id: Int32, with voter: Voter?) -> Quorum {
        Quorum(voters.filter { $0.key.id != id } + (voter.map { [$0] } ?? []))
    }

    public var description: String { "[" + voters.map { "\($0.key.id)" }.joined(separator: " ") + "]" }
}
