internal import KafkaProtocol
internal import SystemIO

/// What the broker needs to know about an API beyond its versions and its handler.
struct APITraits: OptionSet, Sendable {
    let rawValue: UInt8

    /// Only the active controller can answer: other nodes forward the request to it.
    static let controller = APITraits(rawValue: 1 << 0)
    /// Answered while the node still starts, because other nodes need the answer to form a cluster.
    static let duringStart = APITraits(rawValue: 1 << 1)
    /// Clients send it to any broker, before they know the leaders of partitions.
    static let anyBroker = APITraits(rawValue: 1 << 2)
    /// Not named in ApiVersions.
    static let unlisted = APITraits(rawValue: 1 << 3)
    /// Accepted in an Envelope, though the handler forwards it and not the router.
    static let inEnvelopes = APITraits(rawValue: 1 << 4)
}

/// An API that the broker serves. Everything that depends on the API of a request is declared here, so a new
/// API needs no change elsewhere. An object, because each request looks one up.
final class ServedAPI: Sendable {
    typealias Handler = @Sendable (RequestContext, BufferSlice, RequestFrame) throws(ProtocolError) -> Void

    let key: APIKey
    let versions: ClosedRange<Int16>
    let access: AccessRule
    let traits: APITraits
    /// Takes the request and its frame; the context is answered now or later.
    ///
    /// - Throws: before anything is done, if the request cannot be decoded: the connection is closed then.
    let handle: Handler

    /// For a handler that decodes its requests, and checks all permissions.
    init(
        _ key: APIKey, _ versions: ClosedRange<Int16>, _ access: AccessRule, _ traits: APITraits = [],
        decoding handle: @escaping Handler
    ) {
        self.key = key
        self.versions = versions
        self.access = access
        self.traits = traits
        self.handle = handle
    }

    /// - Parameter handle: takes the decoded request.
    convenience init<Request: RequestMessage>(
        _ versions: ClosedRange<Int16>, _ access: AccessRule, _ traits: APITraits = [],
        _ handle: @escaping @Sendable (Request, RequestContext) -> Void
    ) {
        let isOfCluster = access.isOfCluster
        self.init(Request.apiKey, versions, access, traits) {
            (context, frame, parsed) throws(ProtocolError) in
            let limit = context.core.configuration.requestElementCount
            let request = try parsed.decode(Request.self, from: frame.bytes, maximumElementCount: limit)
            if isOfCluster && !access.allowsOnCluster(context) {
                return DeniedRequest.answer(request, context)
            }
            handle(request, context)
        }
    }
}

/// All APIs that are served. Each file in Handlers has the entries of one family.
enum APITable {
    static let served: [ServedAPI] =
        APIVersionsHandler.served + MetadataHandler.served + ProduceHandler.served + FetchHandler.served
        + ElectionHandler.served + ReassignmentHandlers.served + ReplicaStateHandlers.served
        + ClusterHandlers.served + VoterHandlers.served
        + OffsetHandlers.served + ProducerIDHandler.served + CoordinatorHandler.served
        + TopicHandlers.served + ConfigurationHandlers.served + DescriptionHandlers.served
        + LogDirectoryHandlers.served + TelemetryHandlers.served + ConfigurationListHandler.served
        + QuotaHandlers.served + GroupHandlers.served + GroupOffsetHandlers.served
        + TransactionHandlers.served + TransactionOffsetHandlers.served + MarkerHandlers.served
        + TransactionDescriptionHandlers.served + QuorumHandler.served + QuorumMemberHandlers.served
        + MembershipHandlers.served + EnvelopeHandler.served + CoordinateHandler.served
        + DelegationTokenHandlers.served + CredentialHandlers.served + AccessControlHandlers.served

    /// By key.
    private static let byKey: [ServedAPI?] = {
        var result = [ServedAPI?](repeating: nil, count: APIKey.allCases.count)
        for api in served {
            let key = Int(api.key.rawValue)
            while result.count <= key { result.append(nil) }
            result[key] = api
        }
        return result
    }()

    static func api(_ key: Int16) -> ServedAPI? {
        key >= 0 && Int(key) < byKey.count ? byKey[Int(key)] : nil
    }
}
