public import ClusterMetadata
internal import RaftConsensus
public import RecordFormat

/// How the controller works.
public struct ControllerConfiguration: Sendable {
    /// `node.id`.
    public var nodeID: Int32
    public var policy: CommandPolicy
    /// Of the cluster: nodes of another one are not heard. Nil: any is.
    public var clusterID: String?
    /// Of this node's metadata directory; nil where the voters are known by number only (kraft.version 0).
    public var directoryID: DirectoryID?
    /// The voters of a new quorum, which agree on them by being configured alike; without a directory ID
    /// where it is not known (`DirectoryID.unassigned`). Empty: this node alone, unless `bootstrapNodes` are
    /// given.
    public var voters: [KRaftVoter] = []
    /// Where the other members reach this node; none: as `voters` says.
    public var endpoints: [KRaftVoter.Endpoint] = []
    /// Nodes that may know the quorum, for a node that does not.
    public var bootstrapNodes: [Int32] = []
    public var times = QuorumTimes()
    /// `dmq.new.cluster.features`. Nil: those of `bootstrap.checkpoint`, or else the default.
    public var initialFeatures: InitialFeatures?
    /// `metadata.log.max.record.bytes.between.snapshots`.
    public var snapshotByteCount: Int64 = 20 << 20
    /// `metadata.log.max.snapshot.interval.ms`: a snapshot is made when something is not in one for so long.
    public var snapshotMilliseconds: Int64 = 3_600_000
    /// Commands that wait for their commit; more are refused, so that memory is bounded.
    public var maximumPendingCount = 10_000

    public init(nodeID: Int32, policy: CommandPolicy) {
        self.nodeID = nodeID
        self.policy = policy
    }
}

/// How long members of a quorum wait for each other, in milliseconds. All should have the same.
public struct QuorumTimes: Hashable, Sendable {
    /// `controller.quorum.fetch.timeout.ms`: a voter that has not heard of its leader for so long asks for
    /// votes.
    public var fetch: Int64 = 500
    /// `controller.quorum.election.timeout.ms`
    public var election: Int64 = 250
    /// `controller.quorum.election.backoff.max.ms`
    public var electionBackoff: Int64 = 100
    /// `controller.quorum.request.timeout.ms`
    public var request: Int64 = 500
    /// `controller.quorum.retry.backoff.ms`
    public var retryBackoff: Int64 = 20
    /// The longest that a member waits for an answer, which is where its time-outs have grown.
    public var longestRequest: Int64 { request * Int64(RaftConfiguration.highestPatience) }

    public init() {}
}

/// Why the controller could not start.
public enum ControllerError: Error, Sendable, CustomStringConvertible {
    case log(MetadataLogError)
    /// The broker of this node cannot be registered.
    case refused(CommandRefusal)

    public var description: String {
        switch self {
        case .log(let error): "\(error)"
        case .refused(let refusal): "this node cannot register: \(refusal.message)"
        }
    }
}
