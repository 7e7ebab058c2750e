internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import RaftConsensus
public import RecordFormat

/// The state of the Raft quorum, as far as this node knows it.
extension Controller {
    /// Hands the leadership to another voter, if this node is the leader. Call it before a shutdown.
    public func resign() { quorum.resign() }

    /// The current Raft epoch, as far as this node knows.
    public var epoch: LeaderEpoch { quorum.epoch }

    /// The node ID of the quorum's leader; nil if this node knows of none.
    public var leaderID: Int32? { quorum.leaderID }

    /// The node IDs of the voters, as far as this node knows.
    public var voterIDs: [Int32] { quorum.voters.voters.map(\.key.id) }

    /// The quorum's kraft.version: 1 if voters are identified by node and directory ID, 0 if by node ID only
    /// (KIP-853).
    public var kraftVersion: Int16 { quorum.kraftVersion }

    /// Raises kraft.version to 1 by appending the voters' directory IDs to the log. Commands that are
    /// submitted afterwards complete only once this change is committed.
    func raiseKRaftVersion() throws(CommandRefusal) {
        quorum.nameDisks()
        guard kraftVersion > 0 else {
            throw CommandRefusal(
                .invalidUpdateVersion,
                "kraft.version can be 1 when each voter of controller.quorum.voters follows the metadata; "
                    + "start those that are missing")
        }
        wait(for: quorum.endOffset) { _ in }
    }

    /// Whether this node's metadata have caught up with the current leader: the node has applied its whole
    /// log, and the last record is from the current epoch. False right after a start, when only the newest
    /// snapshot is loaded.
    public var hasReachedEpoch: Bool {
        guard leaderID != nil, committedOffset > .zero, committedOffset >= endOffset else { return false }
        return (quorum.log.log.leaderEpoch(at: committedOffset - 1) ?? committed.snapshot?.epoch) == epoch
    }

    /// Whether this node is the only voter, so that no other node can become the active controller.
    public var isOnlyVoter: Bool { quorum.isOnlyVoter }

    /// The addresses at which a voter may accept quorum requests, the most likely first.
    public func endpoints(ofVoter id: Int32) -> [KRaftVoter.Endpoint] {
        endpoint.addresses(ofVoter: id).map {
            KRaftVoter.Endpoint(name: $0.name, host: $0.host, port: $0.port)
        }
    }

    /// The log end offset of the metadata log, including uncommitted records.
    public var endOffset: Offset { quorum.endOffset }
}
