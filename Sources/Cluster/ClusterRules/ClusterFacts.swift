internal import Base
internal import RecordFormat

/// What an examination has learned about a cluster. `Diagnosis` interprets it.
public struct ClusterFacts: Sendable {
    /// A member of the quorum with the time of its last fetch, as in `QuorumProblem.all`.
    public typealias Member = (id: Int32, lastFetch: Int64?)

    public var fenced: Set<Int32> = []
    /// Brokers that are not fenced but have not answered the caller, with the error if it is known.
    public var silent: [Int32: String?] = [:]
    /// Brokers that the caller cannot reach, although they run.
    public var unreachable: [UnreachableBroker] = []
    /// Empty with Kafka.
    public var contacts: [NodeContact] = []
    /// What the nodes that have a scrubber report about their files.
    public var integrity: [NodeIntegrity] = []
    /// What nodes have found themselves, also those that do not serve.
    public var reported: [Finding] = []
    /// A check without an entry was not made.
    public var checks: [HealthCheck: CheckEvidence] = [:]

    public let brokers: Set<Int32>
    public var survey: ReplicaSurvey
    public private(set) var leader: Int32?
    private(set) var quorumProblems = [QuorumProblem.noLeader]
    public private(set) var voterCount = 0
    /// The nodes that evidently run and reach the leader.
    private(set) var following: Set<Int32> = []

    /// Shorter than the time-out of a probe, so that a fetch before the probe began proves nothing.
    private static let freshFetchMilliseconds: Int64 = 900

    /// - Parameter brokers: all that are registered.
    public init(brokers: [Int32], survey: ReplicaSurvey = ReplicaSurvey(registered: [], online: [])) {
        self.brokers = Set(brokers)
        self.survey = survey
    }

    /// The brokers that are not fenced, in the order of their IDs.
    public var online: [Int32] { brokers.subtracting(fenced).sorted() }

    /// The topics that nodes have named. The reader may not be allowed to know them.
    public var reportedTopics: [String] {
        let places =
            integrity.flatMap { $0.damage.map(\.partition) + $0.losses.map(\.partition) }
            + reported.flatMap(\.partitions)
        return places.map(\.topic).filter { !$0.isEmpty }
    }

    /// The caller could not ask for the quorum, so a missing leader is no evidence.
    public mutating func setQuorumUnknown(because reason: String) {
        quorumProblems = []
        checks[.quorum] = CheckEvidence(gap: CheckGap(reason))
    }

    /// Sets the quorum, which must have been described after `contacts` were collected.
    public mutating func setQuorum(leader: Int32?, voters: [Member], observers: [Member]) {
        quorumProblems = QuorumProblem.all(leader: leader, voters: voters, observers: observers)
        (self.leader, voterCount) = (leader, voters.count)
        checks[.quorum] = CheckEvidence()
        guard let leader else { return }
        let members = voters + observers
        let oldest = max(
            QuorumProblem.leaderTime(of: leader, members).subtractingSaturated(Self.freshFetchMilliseconds), 0
        )
        following = Set(members.filter { $0.id == leader || $0.lastFetch ?? -1 > oldest }.map { $0.id })
    }

    func findings(of check: HealthCheck) -> [Finding] { checks[check]?.findings ?? [] }
}
