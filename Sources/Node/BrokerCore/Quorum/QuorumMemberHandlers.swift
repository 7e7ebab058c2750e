internal import Base
internal import ClusterMetadata
internal import ClusterRules
internal import KafkaProtocol
internal import RaftController
internal import RecordFormat
internal import Security

/// Requests between members of the metadata quorum (KIP-595, KIP-630, KIP-996).
package enum QuorumMemberHandlers {
    package static let served = [
        ServedAPI(VoteRequest.versions, .cluster(.clusterAction), .duringStart) {
            (request: VoteRequest, context) in answer(.vote(request), context)
        },
        ServedAPI(BeginQuorumEpochRequest.versions, .cluster(.clusterAction), .duringStart) {
            (request: BeginQuorumEpochRequest, context) in
            answer(.beginQuorumEpoch(request), context)
        },
        ServedAPI(EndQuorumEpochRequest.versions, .cluster(.clusterAction), .duringStart) {
            (request: EndQuorumEpochRequest, context) in
            answer(.endQuorumEpoch(request), context)
        },
        ServedAPI(FetchSnapshotRequest.versions, .cluster(.clusterAction), .duringStart) {
            (request: FetchSnapshotRequest, context) in
            answer(.fetchSnapshot(request), context)
        },
    ]

    /// Whether a fetch is for the metadata log, which the quorum serves and no replica.
    static func isOfMetadata(_ request: FlatFetchRequest) -> Bool {
        request.topics.count == 1
            && (request.topics[0].topicID == .clusterMetadata
                || request.topics[0].name == MetadataLog.topic)
    }

    /// Closes the connection, unless its listener serves the quorum and its caller is a node. A node would
    /// take any error code for a statement about the quorum.
    /// - Returns: whether the request is to be answered.
    package static func admits(_ context: RequestContext) -> Bool {
        let (configuration, caller) = (context.core.configuration, context.caller)
        let reason: String
        if !configuration.servesQuorum(on: context.listener) {
            reason = "only the listeners in controller.listener.names serve the metadata log and its quorum"
        } else if configuration.isNode(caller, on: context.listener, context.core.metadata.accessControl.list)
        {
            return true
        } else {
            reason =
                "only nodes may use the metadata log and its quorum; if \(caller.principal) is a node,"
                + " add it to super.users"
        }
        context.logRefusal("request refused, connection closed", .warn) {
            [LogField("listener", context.listener), LogField("reason", reason)]
        }
        context.connection.close(because: reason)
        return false
    }

    /// Has this node's controller answer.
    static func answer(_ request: QuorumRequest, _ context: RequestContext) {
        guard admits(context) else { return }
        let (lane, listener) = (context.core.lane, context.listener)
        context.broker.controller.perform { host in
            guard let host else {
                lane.perform { context.connection.close(because: "the node is shutting down") }
                return
            }
            if case .vote(let vote) = request, let other = StandingExchange.sender(of: vote) {
                let own = host.founding.answer(other, addressee: vote.voterID)
                lane.perform { context.respond(StandingExchange.response(own)) }
                return
            }
            if let identity = host.identity, identity.isSearching {
                return identity.delay { lane.perform { answer(request, context) } }
            }
            host.meetOthers()
            host.controller.endpoint.answer(request, listener: listener) { response in
                lane.perform { respond(response, context) }
            }
        }
    }

    private static func respond(_ response: QuorumResponse, _ context: RequestContext) {
        switch response {
        case .vote(let body): context.respond(body)
        case .beginQuorumEpoch(let body): context.respond(body)
        case .endQuorumEpoch(let body): context.respond(body)
        case .fetch(let body): context.respond(body)
        case .fetchSnapshot(let body): context.respond(body)
        }
    }
}
