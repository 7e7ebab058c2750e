internal import ClusterMetadata
internal import KafkaProtocol
internal import Security
internal import SystemIO
internal import Transport

/// Serves ReplicaStream: the connections on which a lane pushes its records to followers.
final class FeedService: LaneService {
    static let apis = [
        ServedAPI(.replicaStream, 0...0, .cluster(.clusterAction)) {
            (context, frame, parsed) throws(ProtocolError) in
            handle(try parsed.decode(ReplicaStreamRequest.self, from: frame.bytes), frame, context)
        }
    ]

    private var connections: [FeedConnection] = []

    init(_ broker: BrokerLane) {}

    private static func handle(
        _ request: ReplicaStreamRequest, _ frame: BufferSlice, _ context: RequestContext
    ) {
        let state = context.connection.context as? ConnectionState
        if let feed = state?.replicaFeed as? FeedConnection { return feed.takeRequest(request, context) }
        func respond(_ code: ErrorCode) { context.respond(ReplicaStreamResponse(errorCode: code)) }
        guard context.allowsOnCluster(.clusterAction) else { return respond(.clusterAuthorizationFailed) }
        guard request.sequence == 0, request.lane >= 0, request.windowBytes > 0, request.partitionBytes > 0
        else { return respond(.invalidRequest) }
        let lanes = context.broker.siblings.all
        let owner = lanes[Int(request.lane) % lanes.count]
        guard owner === context.broker else {
            if context.ticket.moveConnection(to: owner.core.lane, redelivering: frame) { return }
            return respond(.notLeaderOrFollower)
        }
        let service = owner.service(FeedService.self)
        let feed = FeedConnection(request, context) { ended in service.connections.removeAll { $0 === ended }
        }
        service.connections.append(feed)
        state?.replicaFeed = feed
        respond(.none)
    }

    func metadataChanged(_ delta: MetadataDelta) {
        if delta.changesAccessControl { for connection in connections { connection.checkPermission() } }
    }

    func close() { for connection in connections { connection.connectionEnded() } }
}
