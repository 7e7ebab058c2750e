internal import Base
internal import KafkaProtocol
internal import Security
internal import SystemIO
internal import Transport

/// A follower's connection with the replication streams that it carries. Only the connection's lane uses it,
/// and each stream has a `LaneFeed` on the lane of its partitions.
final class FeedConnection: TicketHolder, @unchecked Sendable {
    // @unchecked: other lanes use only `lane` and `gaps`.

    let lane: Lane
    let gaps = MessageGaps()
    /// The request that has opened the first stream.
    private let opening: RequestContext
    private let followerID: Int32
    private let ended: (FeedConnection) -> Void
    /// By stream ID, with the sequence of the last request.
    private var streams: [Int32: (feed: LaneFeed, sequence: Int64)] = [:]

    /// The most that a follower opens: 16 streams for each of 64 lanes.
    private static let streamLimit = 1024

    init(from followerID: Int32, _ context: RequestContext, ended: @escaping (FeedConnection) -> Void) {
        lane = context.core.lane
        opening = context
        self.followerID = followerID
        self.ended = ended
    }

    /// - Parameter owner: the lane whose partitions the stream carries.
    func openStream(_ request: ReplicaStreamRequest, on owner: BrokerLane) -> ErrorCode {
        guard request.replicaID == followerID, streams[request.streamID] == nil,
            streams.count < Self.streamLimit
        else { return .invalidRequest }
        streams[request.streamID] = (LaneFeed(request, on: owner, sendingThrough: self), 0)
        return .none
    }

    /// Passes a later request of a stream on to its feed.
    func takeRequest(_ request: ReplicaStreamRequest, _ context: RequestContext) {
        guard request.replicaID == followerID, let (feed, sequence) = streams[request.streamID] else {
            return close(because: "a request belongs to no stream")
        }
        if request.sequence == ReplicaStreamRequest.closingSequence {
            streams[request.streamID] = nil
            feed.requestClose()
        } else if request.sequence == sequence + 1 {
            streams[request.streamID]?.sequence = request.sequence
            feed.submitCommands(request.commands, brokerEpoch: request.replicaEpoch)
        } else {
            return close(because: "a request of the stream is missing")
        }
        // Not through the context, because the quotas of clients do not apply to replication.
        context.ticket.completeWithoutResponse()
        context.noteResponse()
        context.retire()
    }

    func push(_ message: OutboundPayload) { opening.connection.push(message) }

    /// The ACLs have changed. A connection keeps its principal, so requests need no check of their own.
    func checkPermission() {
        if !opening.allowsOnCluster(.clusterAction) { close(because: "the permission was revoked") }
    }

    /// Ends all streams. Their partitions are fetched again.
    func close(because reason: String) {
        opening.logRefusal("replication stream closed", .warn, [LogField("reason", reason)])
        opening.connection.close(because: reason)
    }

    func connectionEnded() {
        for (feed, _) in exchange(&streams, with: [:]).values { feed.requestClose() }
        (opening.connection.context as? ConnectionState)?.replicaFeed = nil
        ended(self)
    }
}
