// How the fields of Raft's messages map to Kafka's protocol (KIP-595, 630, 853, 996). Every message is about
// partition 0 of __cluster_metadata. A dash means that Raft's field is not mapped there.
//
//   Raft's field         field in Kafka's request                    field in Kafka's response
//   sender               replicaId or leaderId                       - (known from the connection)
//   receiver             voterId                                     - (known from the connection)
//   request number       the correlation ID                          the correlation ID
//   epoch                replicaEpoch, leaderEpoch or                leaderEpoch or currentLeader
//                        currentLeaderEpoch
//   directory ID         replicaDirectoryId or voterDirectoryId      -
//                        (zero if unknown)
//   log end              lastOffset and lastOffsetEpoch, or          -
//                        fetchOffset and lastFetchedEpoch
//   leader               -                                           leaderId (-1 if unknown)
//   error                -                                           errorCode
//
// A request is refused with INCONSISTENT_CLUSTER_ID if it comes from another cluster, with INVALID_VOTER_KEY
// if it is addressed to another voter, and with UNKNOWN_TOPIC_OR_PARTITION if it is about another partition.

internal import KafkaProtocol
internal import RaftConsensus
internal import RecordFormat

/// Why a received request or response cannot be converted to a Raft message.
enum QuorumWireError: Error, Hashable, CustomStringConvertible {
    /// The request is invalid, and must be refused with this error code.
    case refused(ErrorCode)
    /// The response has this error code, which Raft does not handle.
    case answered(ErrorCode)
    case malformed(String)

    var description: String {
        switch self {
        case .refused(let code): "refused with \(code)"
        case .answered(let code): "answered with \(code)"
        case .malformed(let reason): reason
        }
    }
}

/// Translates Raft's messages to Kafka's and back, for one node.
struct QuorumWire {
    /// The ID of this node's cluster. While it is nil, requests of any cluster are accepted.
    var clusterID: String?
    var nodeID: Int32
    /// Where this node can be reached by other members.
    var endpoints: [VoterEndpoint] = []
    /// The ID of this node's metadata directory, which tells its own requests from those of a twin.
    var directoryID: DirectoryID?

    static let partition: Int32 = 0
    /// The node ID that means "no node" in Kafka's protocol.
    static let nobody: Int32 = -1
    /// The maximum bytes that a Fetch or FetchSnapshot request asks for. A leader that runs dmq returns at
    /// most about 1 MiB anyway.
    static let fetchByteCount: Int32 = 8 << 20
    static let keepAliveOffset = Offset(raft: SnapshotID.keepAlive.offset)

    /// The errors that Raft knows, and their codes.
    private static let codes: [(RaftError, ErrorCode)] = [
        (.fencedLeaderEpoch, .fencedLeaderEpoch), (.unknownLeaderEpoch, .unknownLeaderEpoch),
        (.notLeaderOrFollower, .notLeaderOrFollower), (.invalidVoterKey, .invalidVoterKey),
        (.snapshotNotFound, .snapshotNotFound), (.positionOutOfRange, .positionOutOfRange),
    ]

    static func code(_ error: RaftError?) -> ErrorCode {
        codes.first { $0.0 == error }?.1 ?? .none
    }

    /// Converts a Kafka error code to Raft's error; nil for no error.
    /// - Throws: for a code that Raft does not know.
    static func error(_ code: ErrorCode) throws(QuorumWireError) -> RaftError? {
        if code == .none { return nil }
        guard let known = codes.first(where: { $0.1 == code }) else { throw .answered(code) }
        return known.0
    }

    static func header(
        _ code: ErrorCode, epoch: Int32, leaderID: Int32
    ) throws(QuorumWireError) -> AnswerHeader {
        let error = try error(code)
        guard epoch >= 0 else { throw .malformed("the response has epoch \(epoch)") }
        return AnswerHeader(
            error: error, epoch: RaftEpoch(epoch), leaderID: leaderID == nobody ? nil : leaderID)
    }

    /// Returns the metadata partition's entry in a message. Throws unless that is its only topic and
    /// partition.
    static func only<Topic, Partition>(
        _ topics: [Topic], _ isMetadata: (Topic) -> Bool, _ partitions: (Topic) -> [Partition],
        _ number: (Partition) -> Int32
    ) throws(QuorumWireError) -> Partition {
        guard topics.count == 1, isMetadata(topics[0]) else { throw .refused(.unknownTopicOrPartition) }
        let partitions = partitions(topics[0])
        guard partitions.count == 1, number(partitions[0]) == partition else {
            throw .refused(.unknownTopicOrPartition)
        }
        return partitions[0]
    }

    static func directory(_ id: RaftDirectoryID?) -> DirectoryID { id.map(DirectoryID.init) ?? .unassigned }

    static func key(_ id: Int32, _ directory: DirectoryID) -> ReplicaKey {
        ReplicaKey(id: id, directoryID: directory == .unassigned ? nil : RaftDirectoryID(directory))
    }

    static func epoch(_ value: Int32) throws(QuorumWireError) -> RaftEpoch {
        guard value >= 0 else { throw .refused(.invalidRequest) }
        return RaftEpoch(value)
    }

    static func place(_ offset: Int64, _ epoch: Int32) throws(QuorumWireError) -> OffsetAndEpoch {
        guard offset >= 0, epoch >= 0 else { throw .refused(.invalidRequest) }
        return OffsetAndEpoch(offset: RaftOffset(offset), epoch: RaftEpoch(epoch))
    }

    /// Returns the key of the voter that a request is addressed to. Throws if that is not this node.
    func voter(_ id: Int32, _ directory: DirectoryID) throws(QuorumWireError) -> ReplicaKey {
        // The oldest request versions have no voter ID.
        guard id == nodeID || id == Self.nobody else { throw .refused(.invalidVoterKey) }
        return Self.key(nodeID, directory)
    }

    /// Refuses requests from another cluster. Requests without a cluster ID are accepted.
    func checkCluster(_ other: String?) throws(QuorumWireError) {
        if let other, let clusterID, other != clusterID { throw .refused(.inconsistentClusterID) }
    }
}
