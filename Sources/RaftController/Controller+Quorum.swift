internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import RaftConsensus
public import RecordFormat

/// The quorum, as far as this node knows.
extension Controller {
    /// The epoch that the quorum is in, as far as this node knows.
    public var epoch: LeaderEpoch { quorum.epoch }

    /// Who leads the quorum, as far as this node knows; nil when nobody does.
    public var leaderID: Int32? { quorum.leaderID }

    /// Who votes, as far as this node knows.
    public var voterIDs: [Int32] { quorum.voters.voters.map(\.key.id) }

    /// How the quorum names its voters: 1 with their disks, 0 by number only (KIP-853).
    public var kraftVersion: Int16 { quorum.kraftVersion }

    /// Has the quorum name the disks of its voters. Commands are answered only when that is committed.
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

    /// Whether the image has all of this node's log, up to the epoch of the present leader. After a start it
    /// has only the newest snapshot.
    public var hasReachedEpoch: Bool {
        guard leaderID != nil, committedOffset > .zero, committedOffset >= endOffset else { return false }
        return (quorum.log.log.leaderEpoch(at: committedOffset - 1) ?? committed.snapshot?.epoch) == epoch
    }

    /// Whether nobody else has a vote: then nobody else can decide.
    public var isOnlyVoter: Bool { quorum.isOnlyVoter }

    /// Where a voter listens for the others; nil for a node that is none, or has not said it.
    public func endpoint(ofVoter id: Int32) -> KRaftVoter.Endpoint? {
        endpoint.address(ofVoter: id).map {
            KRaftVoter.Endpoint(name: $0.name, host: $0.host, port: $0.port)
        }
    }

    /// The offset after the last record that is written, committed or not.
    public var endOffset: Offset { quorum.endOffset }
}
