// Raft messages have the fields of Kafka's requests. The network code converts them to the wire format:
//
//   message            Kafka's request                from                   to
//   vote               Vote (KIP-595, 853, 996)       a candidate            every other voter
//   beginQuorumEpoch   BeginQuorumEpoch               a new leader           voters that do not fetch
//   endQuorumEpoch     EndQuorumEpoch                 a resigning leader     every other voter
//   fetch              Fetch of __cluster_metadata-0  any replica            the leader
//   fetchSnapshot      FetchSnapshot (KIP-630)        a replica far behind   the leader
//
// AddRaftVoter, RemoveRaftVoter and UpdateRaftVoter map to `propose` with a `VoterChange`, and DescribeQuorum
// to `describeQuorum`. Tools and other nodes send these to the leader; `RaftNode` never sends them.

/// Matches a response to its request. Unique among a node's requests, also across restarts.
public struct RequestNumber: RawRepresentable, Hashable, Sendable {
    public let rawValue: UInt64

    public init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// The reason why a Raft request was refused. Each case corresponds to a Kafka error code.
public enum RaftError: Hashable, Sendable {
    /// The request's epoch is older than the receiver's.
    case fencedLeaderEpoch
    /// The request's epoch is newer than the receiver's.
    case unknownLeaderEpoch
    case notLeaderOrFollower
    /// The request was addressed to a voter with a different directory ID than the receiver's.
    case invalidVoterKey
    case snapshotNotFound
    /// The requested position is outside the snapshot.
    case positionOutOfRange
}

/// The fields that all Raft responses have: the error, and the responder's epoch and leader.
public struct AnswerHeader: Hashable, Sendable {
    public var error: RaftError?
    public var epoch: RaftEpoch
    /// The leader of `epoch`, if the responder knows it.
    public var leaderID: Int32?

    public init(error: RaftError? = nil, epoch: RaftEpoch, leaderID: Int32?) {
        self.error = error
        self.epoch = epoch
        self.leaderID = leaderID
    }
}

/// Asks for a vote in `epoch`. A pre-vote only asks whether the vote would be granted in the next epoch
/// (KIP-996).
public struct VoteRequest: Hashable, Sendable {
    public var epoch: RaftEpoch
    public var candidate: ReplicaKey
    /// The node ID and directory ID that the candidate expects the receiver to have.
    public var voter: ReplicaKey
    /// Where the candidate's log ends.
    public var logEnd: OffsetAndEpoch
    public var isPreVote: Bool

    public init(
        epoch: RaftEpoch, candidate: ReplicaKey, voter: ReplicaKey, logEnd: OffsetAndEpoch, isPreVote: Bool
    ) {
        self.epoch = epoch
        self.candidate = candidate
        self.voter = voter
        self.logEnd = logEnd
        self.isPreVote = isPreVote
    }
}

/// The response to a `VoteRequest`. `isPreVote` is not on the wire: it is copied from the request.
public struct VoteAnswer: Hashable, Sendable {
    public var header: AnswerHeader
    public var isGranted: Bool
    public var isPreVote: Bool

    public init(header: AnswerHeader, isGranted: Bool, isPreVote: Bool) {
        self.header = header
        self.isGranted = isGranted
        self.isPreVote = isPreVote
    }
}

/// A leader's announcement to a voter that it has been elected in `epoch`.
public struct BeginQuorumEpochRequest: Hashable, Sendable {
    public var epoch: RaftEpoch
    public var leaderID: Int32
    /// The node ID and directory ID that the leader expects the receiver to have.
    public var voter: ReplicaKey

    public init(epoch: RaftEpoch, leaderID: Int32, voter: ReplicaKey) {
        self.epoch = epoch
        self.leaderID = leaderID
        self.voter = voter
    }
}

/// A leader's announcement that it resigns, so that the voters start an election without waiting.
public struct EndQuorumEpochRequest: Hashable, Sendable {
    public var epoch: RaftEpoch
    public var leaderID: Int32
    /// The other voters, by descending log end offset.
    public var preferredSuccessors: [ReplicaKey]

    public init(epoch: RaftEpoch, leaderID: Int32, preferredSuccessors: [ReplicaKey]) {
        self.epoch = epoch
        self.leaderID = leaderID
        self.preferredSuccessors = preferredSuccessors
    }
}

/// A replica's request for the records after its log end. Also acknowledges that the replica has synced all
/// records before the fetch offset.
public struct FetchRequest: Hashable, Sendable {
    public var epoch: RaftEpoch
    public var replica: ReplicaKey
    /// Where the replica's log ends: the fetch offset and the last fetched epoch.
    public var logEnd: OffsetAndEpoch
    public var highWatermark: RaftOffset
    /// How long the leader may hold the request while it has nothing new.
    public var maximumWait: Duration

    public init(
        epoch: RaftEpoch, replica: ReplicaKey, logEnd: OffsetAndEpoch, highWatermark: RaftOffset,
        maximumWait: Duration
    ) {
        self.epoch = epoch
        self.replica = replica
        self.logEnd = logEnd
        self.highWatermark = highWatermark
        self.maximumWait = maximumWait
    }
}

/// The records in a Fetch response.
public enum FetchedRecords: Hashable, Sendable {
    case none
    /// In an outgoing response: the range of offsets to send; `below` is exclusive. The code that sends the
    /// response reads these records from the log, as many as fit.
    case read(from: RaftOffset, below: RaftOffset)
    /// In an incoming response: the received batches.
    case batches([RaftBatch])
}

/// A Fetch response: either records, or the epoch at which the logs diverge, or a snapshot to fetch instead.
public struct FetchAnswer: Hashable, Sendable {
    public var header: AnswerHeader
    public var highWatermark: RaftOffset
    public var divergingEpoch: OffsetAndEpoch?
    public var snapshot: SnapshotID?
    public var records: FetchedRecords

    public init(
        header: AnswerHeader, highWatermark: RaftOffset, divergingEpoch: OffsetAndEpoch? = nil,
        snapshot: SnapshotID? = nil, records: FetchedRecords = .none
    ) {
        self.header = header
        self.highWatermark = highWatermark
        self.divergingEpoch = divergingEpoch
        self.snapshot = snapshot
        self.records = records
    }
}

/// Requests the bytes of a snapshot, starting at `position`.
public struct FetchSnapshotRequest: Hashable, Sendable {
    public var epoch: RaftEpoch
    public var replica: ReplicaKey
    public var snapshot: SnapshotID
    public var position: Int64

    public init(epoch: RaftEpoch, replica: ReplicaKey, snapshot: SnapshotID, position: Int64) {
        self.epoch = epoch
        self.replica = replica
        self.snapshot = snapshot
        self.position = position
    }
}

/// The snapshot bytes in a FetchSnapshot response.
public enum SnapshotChunk: Hashable, Sendable {
    case none
    /// In an outgoing response: the snapshot and position to send. The code that sends the response reads the
    /// bytes from the file. If the snapshot no longer exists, it sends the error `snapshotNotFound`.
    case read(SnapshotID, position: Int64)
    /// In an incoming response: the received bytes. `size` is the size of the whole snapshot.
    case bytes([UInt8], position: Int64, size: Int64)
}

/// A FetchSnapshot response with one chunk of a snapshot.
public struct FetchSnapshotAnswer: Hashable, Sendable {
    public var header: AnswerHeader
    public var snapshot: SnapshotID
    public var chunk: SnapshotChunk

    public init(header: AnswerHeader, snapshot: SnapshotID, chunk: SnapshotChunk = .none) {
        self.header = header
        self.snapshot = snapshot
        self.chunk = chunk
    }
}

/// A message between two Raft nodes. It may be lost, duplicated, delayed or reordered.
public struct RaftMessage: Hashable, Sendable {
    /// The content of a message: a request or a response.
    public enum Body: Hashable, Sendable {
        case vote(VoteRequest)
        case voteAnswer(VoteAnswer)
        case beginQuorumEpoch(BeginQuorumEpochRequest)
        case beginQuorumEpochAnswer(AnswerHeader)
        case endQuorumEpoch(EndQuorumEpochRequest)
        case endQuorumEpochAnswer(AnswerHeader)
        case fetch(FetchRequest)
        case fetchAnswer(FetchAnswer)
        case fetchSnapshot(FetchSnapshotRequest)
        case fetchSnapshotAnswer(FetchSnapshotAnswer)
    }

    public var sender: Int32
    public var receiver: Int32
    /// The request's number. A response carries the number of the request that it answers.
    public var request: RequestNumber
    public var body: Body

    public init(sender: Int32, receiver: Int32, request: RequestNumber, body: Body) {
        self.sender = sender
        self.receiver = receiver
        self.request = request
        self.body = body
    }
}
