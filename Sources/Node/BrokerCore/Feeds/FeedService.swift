package import ClusterMetadata
internal import KafkaProtocol
internal import Security
internal import SystemIO
internal import Transport

/// Serves ReplicaStream: the connections on which a lane pushes its records to followers.
package final class FeedService: LaneService {
    package static let apis = [
        ServedAPI(.replicaStream, 0...0, .cluster(.clusterAction)) {
            (context, frame, parsed) throws(ProtocolError) in
            handle(try parsed.decode(ReplicaStreamRequest.self, from: frame.bytes), frame, context)
        }
    ]

    /// The open streams of this lane's partitions, whichever lane has their connections.
    var feeds: [LaneFeed] = []
    private(set) var connections: [FeedConnection] = []

    package init(_ broker: BrokerLane) {}

    private static func handle(
        _ request: ReplicaStreamRequest, _ frame: BufferSlice, _ context: RequestContext
    ) {
        let state = context.connection.context as? ConnectionState
        let known = state?.replicaFeed as? FeedConnection
        if let known, request.sequence != 0 { return known.takeRequest(request, context) }
        func respond(_ code: ErrorCode) { context.respond(ReplicaStreamResponse(errorCode: code)) }
        guard context.allowsOnCluster(.clusterAction) else { return respond(.clusterAuthorizationFailed) }
        guard request.sequence == 0, request.lane >= 0, request.windowBytes > 0, request.partitionBytes > 0
        else { return respond(.invalidRequest) }
        let lanes = context.broker.siblings.all
        let owner = lanes[Int(request.lane) % lanes.count]
        // A connection for one stream goes to that stream's lane. Shared ones stay spread over all lanes.
        if known == nil, request.streamID == ReplicaStreamRequest.soleStreamID,
            context.moveConnection(to: owner.core.lane, redelivering: frame)
        {
            return
        }
        let connection = known ?? context.broker.service(FeedService.self).accept(request, context)
        state?.replicaFeed = connection
        respond(connection.openStream(request, on: owner))
    }

    private func accept(_ request: ReplicaStreamRequest, _ context: RequestContext) -> FeedConnection {
        let connection = FeedConnection(from: request.replicaID, context) { [self] ended in
            connections.removeAll { $0 === ended }
        }
        connections.append(connection)
        return connection
    }

    package func metadataChanged(_ delta: MetadataDelta) {
        if delta.changesAccessControl { for connection in connections { connection.checkPermission() } }
    }

    package func close() {
        for connection in connections { connection.connectionEnded() }
        for feed in feeds { feed.close() }
    }
}
