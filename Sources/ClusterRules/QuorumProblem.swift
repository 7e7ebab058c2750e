internal import Base

/// What is wrong with the metadata quorum.
public enum QuorumProblem: Sendable, Equatable {
    case noLeader
    /// The voter with this node ID has stopped fetching from the leader.
    case silentVoter(Int32)
    case noMajority
    /// Voters are missing, and the loss of another one would end the majority.
    case bareMajority

    /// A voter that has not fetched for this time counts as missing.
    private static let silenceMilliseconds: Int64 = 5_000

    /// Finds the problems in a description of the quorum. Times are milliseconds since 1970.
    /// - Parameters:
    ///   - leader: nil if there is none.
    ///   - voters: `lastFetch` is nil or negative if the voter has not fetched from this leader yet.
    public static func all(
        leader: Int32?, voters: [(id: Int32, lastFetch: Int64?)], now: Int64
    ) -> [QuorumProblem] {
        guard let leader else { return [.noLeader] }
        let silent = voters.filter { id, lastFetch in
            if id == leader { return false }
            guard let lastFetch, lastFetch >= 0 else { return true }
            return now.subtractingSaturated(lastFetch) > silenceMilliseconds
        }
        var problems = silent.map { QuorumProblem.silentVoter($0.id) }
        let (followingCount, majority) = (voters.count - silent.count, voters.count / 2 + 1)
        if followingCount < majority {
            problems.append(.noMajority)
        } else if !silent.isEmpty, followingCount == majority {
            problems.append(.bareMajority)
        }
        return problems
    }

    /// Something does not work now. Otherwise it may stop working after one more failure.
    public var isSevere: Bool {
        switch self {
        case .noLeader, .noMajority: true
        case .silentVoter, .bareMajority: false
        }
    }
}
