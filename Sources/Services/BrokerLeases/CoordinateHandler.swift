internal import BrokerCore
internal import KafkaProtocol
internal import Security

/// Coordinate: sessions, leases and keys of users. An API of dmq's own, for its nodes, their REST
/// interface and the Swift client.
enum CoordinateHandler {
    static let served = [
        ServedAPI(0...0, .cluster(.describe), [.unlisted, .inEnvelopes]) {
            (request: CoordinateRequest, context) in
            guard isReading(request) || context.allowsOnCluster(.alter) else {
                let code = ErrorCode.clusterAuthorizationFailed
                return context.respond(CoordinateResponse.refusal(code, code.message))
            }
            CoordinationWait(request, context).begin()
        }
    ]

    /// Everything else needs the permission to alter the cluster.
    private static func isReading(_ request: CoordinateRequest) -> Bool {
        switch CoordinateOperation(rawValue: request.operation) {
        case .readMetadataOffset, .readSessions, .readLease, .readLeases, .readKey, .readKeys: true
        default: false
        }
    }
}
